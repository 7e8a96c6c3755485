#!/usr/bin/env bash
# Usage: test.sh [--background STAGE,...] STAGE...
#
# test.sh runs the stages in that order, prints what each took, and stops at the first that
# fails. Called by make, which sees to the dependencies.
#
#   check         gofmt, go vet, golangci-lint
#   pages         the pages that are generated from the code; race and pure include it
#   virtual       the tests in virtual time: raftfsm, the simulator, whole agents (TestBubble...)
#   virtual_race  the same, shorter, with the race detector
#   race          the other tests that need no mysqld (go test -short), with the race detector
#   pure          those of them in packages that are not worth the race detector
#   real          the tests that start mysqld; they skip themselves with -short
#   chaos         two minutes of faults by chance, of one seed (root)
#
# Background stages run beside the others, and get only the processor time that those leave. So
# they must not depend on the clock: that holds for check, virtual and virtual_race.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export HA_MYSQLD=${HA_MYSQLD:-$PWD/.deps/mysql/bin/mysqld}
# As in the binaries that tests build, so that each package is compiled once.
export CGO_ENABLED=0

# What tests write is in a directory of this run (its path is short: sockets are below it), and
# what they start has its name in the environment. So what is left, as after Ctrl-C, is found.
begin_run() {
	RUN=$(mktemp -d "${TMPDIR:-/tmp}/ha.XXXX") || exit 1
	chmod 1777 "$RUN" # as /tmp: servers run as other users too
	export TMPDIR=$RUN HA_TEST_RUN=$RUN
	trap sweep EXIT
	trap 'exit 130' INT TERM HUP
}

left() {
	local file pid
	for file in /proc/[0-9]*/environ; do
		pid=${file//[^0-9]/}
		if [[ $pid != "$$" && $pid != "$BASHPID" ]] && grep -qzFx "HA_TEST_RUN=$RUN" "$file" 2>/dev/null; then echo "$pid"; fi
	done
}

sweep() {
	local pids
	trap '' INT TERM HUP USR1
	stop_background
	pids=$(left)
	if [[ -n $pids ]]; then
		echo "== ended what the tests left: $(ps -o comm= -p "${pids//$'\n'/,}" 2>/dev/null | sort | uniq -c | xargs)"
		kill -9 $pids 2>/dev/null
	fi
	rm -rf --one-file-system "$RUN"
}

# The process, and the process group, of the background stages.
background=

# Starts stages in a session of their own: where Linux shares the processors among sessions first
# (autogroup), a low priority would not yield to agents and servers, which have their own.
start_background() {
	trap background_failed USR1
	setsid scripts/test.sh --idle "$@" </dev/null &
	background=$!
}

background_failed() {
	echo "== FAILED in the background: see above"
	exit 1
}

stop_background() {
	jobs -pr | grep -qxF "$background" || return 0
	{
		kill -9 -- "-$background"
		wait "$background"
	} 2>/dev/null
}

# Gives this session the lowest priority, as far as the system lets it.
become_idle() {
	echo 19 >/proc/self/autogroup
	chrt --idle --pid 0 $$ || renice -n 19 -p $$ >/dev/null
} 2>/dev/null

# Prints the packages below some directories that have a test file that matches a pattern.
packages_with() {
	grep -rlE --include='*_test.go' "$@" | xargs -r dirname | sort -u | sed 's|^|./|'
}

# Those with goroutines.
raced=(./mysqlctl/gtid/... ./gossip/... ./vip/... ./agent/...)
# Tests of whole agents in virtual time.
bubbles=^TestBubble
# Packages with real servers that run two at a time: their servers take free ports, and their tests
# allow seconds. All others have bounds of a second or less, or whole clusters, and run alone.
paired=(./agent ./agent/{archive,backup,engine,integrity,metrics,purge,sysvar,verify,witness} ./mysqlctl/gtid)

stage_check() {
	local bad
	bad=$(find . -path ./.deps -prune -o -name '*.go' -not -path '*/testdata/*' -print0 | xargs -0 -r gofmt -l) || return
	if [[ -n $bad ]]; then
		printf 'not gofmt-ed:\n%s\n' "$bad"
		return 1
	fi
	go vet ./... || return
	# Its cache goes by content and remembers paths: shared between two clones it
	# reports files of the other. Its lock is one for the whole machine.
	GOLANGCI_LINT_CACHE=$PWD/.cache/golangci-lint \
		go tool -modfile=tools/go.mod golangci-lint run --allow-parallel-runners --timeout 1h ./...
}

stage_pages() {
	go test ./commands ./coded/codes ./agent/metrics ./scripts
}

# The arguments are flags of go test.
stage_virtual() {
	local packages
	mapfile -t packages < <(packages_with "^func ${bubbles#^}" agent gossip lab mysqlctl vip)
	go test "$@" -short -timeout 1h ./raftfsm/... || return
	go test "$@" -timeout 1h -run "$bubbles" "${packages[@]}"
}

stage_virtual_race() {
	CGO_ENABLED=1 stage_virtual -race
}

stage_race() {
	CGO_ENABLED=1 go test -race -short -timeout 30m -skip "$bubbles" "${raced[@]}"
}

stage_pure() {
	local packages
	mapfile -t packages < <(go list ./... | grep -vxFf <(go list ./raftfsm/... "${raced[@]}"))
	go test -short -timeout 20m "${packages[@]}"
}

# Runs the tests of a package in two processes: half of the time they wait for their servers.
in_two() {
	local names i first second status
	mapfile -t names < <(go test -list '^Test' "$1" | grep '^Test')
	for i in "${!names[@]}"; do
		if ((i % 2)); then first+="|${names[i]}"; else second+="|${names[i]}"; fi
	done
	go test -count=1 -timeout 40m -run "^(${first#|})\$" "$1" &
	go test -count=1 -timeout 40m -run "^(${second#|})\$" "$1"
	status=$?
	wait $! && return $status
}

# of_today prints a pattern for one in so many tests of a package, others each day.
of_today() {
	local every=$1 names i pattern
	mapfile -t names < <(go test -list '^Test' "$2" | grep '^Test')
	for ((i = $(date +%s) / 86400 % every; i < ${#names[@]}; i += every)); do pattern+="|${names[i]}"; done
	echo "^(${pattern#|})\$"
}

stage_real() {
	local packages sample series older
	if [[ ! -x $HA_MYSQLD ]]; then
		echo "no mysqld at $HA_MYSQLD: run make deps, or set HA_MYSQLD"
		return 1
	fi
	if ((EUID)); then echo "== NOT TESTED, as it needs root: virtual IPs, hosts and networks that break (./vip, ./lab)"; fi
	mapfile -t packages < <(packages_with 'mysqltest\.|HA_MYSQLD|HA_DEPS_DIR|"ha/lab"|lab/stage' agent lab |
		grep -vxFf <(printf '%s\n' ./lab/e2e "${paired[@]}"))
	if [[ ! -x ${HA_DEPS_DIR:-.deps}/mariadb/bin/mariadb-backup ]]; then
		echo "== NOT TESTED: copies by a real mariadb-backup (./agent/engine); make deps-mariadb gets it"
	fi
	for series in 8.0 8.4; do
		if [[ ! -x ${HA_DEPS_DIR:-.deps}/mysql-$series/bin/mysqld ]]; then
			echo "== NOT TESTED: MySQL $series (./lab/series); make deps-mysql MYSQL=$series gets it"
		fi
	done
	echo "== NOT TESTED: xtrabackup itself, which cannot be installed here; a stand-in takes its place"
	sample=$(of_today 6 ./lab/e2e)
	# -count=1: what servers did yesterday is no proof for today.
	in_two ./mysqlctl || return
	go test -count=1 -p 2 -timeout 40m -skip "$bubbles" "${paired[@]}" || return
	go test -count=1 -p 1 -timeout 40m -skip "$bubbles" "${packages[@]}" || return
	# ./lab/series has failover, switchover, rebuild and backup on these series.
	for series in 8.0 8.4; do
		older=${HA_DEPS_DIR:-$PWD/.deps}/mysql-$series/bin/mysqld
		if [[ -x $older && $older != "$HA_MYSQLD" ]]; then
			echo "== takeover on MySQL $series"
			HA_MYSQLD=$older go test -count=1 -timeout 10m -run '^TestTakeover$' ./lab/takeover || return
		fi
	done
	echo "== a sixth of ./lab/e2e, another one each day (make e2e plays all): $sample"
	go test -count=1 -timeout 40m -run "$sample" ./lab/e2e || return
	# A sample, another one each day, of the servers that make worlds tries.
	go test ./lab/worlds -count=1 -timeout 10m -run '^TestWorlds$' -args -sample
}

stage_chaos() {
	# A binary of its own in our process group: Ctrl-C reaches it, and so does the
	# signal of timeout, and it takes its hosts away.
	go build -o artifacts/chaos ./lab/chaos || return
	timeout --foreground -k 30 600 artifacts/chaos -minutes 2 -layout '3 data' -seed 1
}

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
seconds() { printf '%d.%d s' $(($1 / 1000)) $(($1 % 1000 / 100)); }

run_stages() {
	local stage from status
	for stage; do
		from=$(now_ms)
		"stage_$stage"
		status=$?
		echo "== stage $stage: $(seconds $(($(now_ms) - from)))"
		if ((status)); then
			echo "== FAILED in stage $stage"
			return 1
		fi
	done
}

# This is the process that start_background starts. After a failure its parent ends as soon as the
# command that it is running has ended.
if [[ ${1:-} == --idle ]]; then
	become_idle
	run_stages "${@:2}" && touch "$HA_TEST_RUN/background-passed" && exit
	kill -USR1 "$PPID"
	exit 1
fi

beside=()
if [[ ${1:-} == --background ]]; then
	IFS=, read -ra beside <<<"${2:?--background needs stages}"
	shift 2
fi
for stage in "${beside[@]}" "$@"; do
	if ! declare -F "stage_$stage" >/dev/null; then
		echo "test.sh: no stage $stage (check, pages, virtual, virtual_race, race, pure, real, chaos)" >&2
		exit 2
	fi
done

began=$(now_ms)
begin_run
if ((${#beside[@]})); then start_background "${beside[@]}"; fi
run_stages "$@" || exit 1
wait
if [[ -n $background && ! -e $RUN/background-passed ]]; then background_failed; fi
echo "== all passed ($(echo "${beside[@]}" "$@")): $(seconds $(($(now_ms) - began)))"
