#!/usr/bin/env bash
# test.sh runs the stages named on its command line in that order, prints what
# each took, and stops at the first that fails. Called by make, which sees to
# the dependencies.
#
#   check  gofmt, go vet, golangci-lint
#   race   the tests that need no mysqld (go test -short) with the race detector
#   pure   the others of them, and the simulator at its full length
#   real   the tests that start mysqld; they skip themselves with -short
#   chaos  two minutes of faults by chance, of one seed (root)
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export HA_MYSQLD=${HA_MYSQLD:-$PWD/.deps/mysql/bin/mysqld}

# What tests write is in a directory of this run (its path is short: sockets are below it), and
# what they start has its name in the environment. So what is left, as after Ctrl-C, is found.
RUN=$(mktemp -d "${TMPDIR:-/tmp}/ha.XXXX") || exit 1
chmod 1777 "$RUN" # as /tmp: servers run as other users too
export TMPDIR=$RUN HA_TEST_RUN=$RUN

left() {
	local file pid
	for file in /proc/[0-9]*/environ; do
		pid=${file//[^0-9]/}
		if [[ $pid != "$$" && $pid != "$BASHPID" ]] && grep -qzFx "HA_TEST_RUN=$RUN" "$file" 2>/dev/null; then echo "$pid"; fi
	done
}

sweep() {
	local pids
	trap '' INT TERM
	pids=$(left)
	if [[ -n $pids ]]; then
		echo "== ended what the tests left: $(ps -o comm= -p "${pids//$'\n'/,}" 2>/dev/null | sort | uniq -c | xargs)"
		kill -9 $pids 2>/dev/null
	fi
	rm -rf --one-file-system "$RUN"
}
trap sweep EXIT
trap 'exit 130' INT TERM

# Those with goroutines.
raced=(./raftfsm/... ./mysqlctl/gtid/... ./gossip/... ./vip/... ./agent/...)

stage_check() {
	local bad
	bad=$(find . -path ./.deps -prune -o -name '*.go' -not -path '*/testdata/*' -print0 | xargs -0 -r gofmt -l) || return
	if [[ -n $bad ]]; then
		printf 'not gofmt-ed:\n%s\n' "$bad"
		return 1
	fi
	go vet ./... || return
	# The pages that are made from the code.
	go test ./commands ./agent/codes ./agent/metrics ./scripts || return
	# Its cache goes by content and remembers paths: shared between two clones it
	# reports files of the other. Its lock is one for the whole machine.
	GOLANGCI_LINT_CACHE=$PWD/.cache/golangci-lint \
		go tool -modfile=tools/go.mod golangci-lint run --allow-parallel-runners ./...
}

stage_pure() {
	local packages
	mapfile -t packages < <(go list ./... | grep -vxFf <(go list "${raced[@]}"))
	go test -short -timeout 20m ./raftfsm/... "${packages[@]}"
}

stage_race() {
	CGO_ENABLED=1 go test -race -short -timeout 30m "${raced[@]}"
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
	mapfile -t packages < <(grep -rlE 'mysqltest\.|HA_MYSQLD|HA_DEPS_DIR|"ha/lab"|bench/stage' --include='*_test.go' agent mysqlctl/gtid lab | xargs dirname | sort -u | sed 's|^|./|' | grep -vxF ./lab/e2e)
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
	# One package at a time: each starts several servers.
	go test -count=1 -p 1 -timeout 40m "${packages[@]}" || return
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

began=$(now_ms)
for stage; do
	if ! declare -F "stage_$stage" >/dev/null; then
		echo "test.sh: no stage $stage (check, pure, race, real, chaos)" >&2
		exit 2
	fi
	from=$(now_ms)
	"stage_$stage"
	status=$?
	echo "== stage $stage: $(seconds $(($(now_ms) - from)))"
	if ((status)); then
		echo "== FAILED in stage $stage"
		exit 1
	fi
done
echo "== all passed ($*): $(seconds $(($(now_ms) - began)))"
