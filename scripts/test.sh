#!/usr/bin/env bash
# Usage: test.sh [--background STAGE,...] STAGE...
#
# Compiles the module, runs the stages in order and lists the slowest tests and the failures at the end. Only
# a compile error stops it early. make calls it, after installing the dependencies.
#
# Stages without a server:
#   compile        only compile the code and link its tests
#   check          gofmt, go vet, golangci-lint
#   pages          check that the generated pages are current (short and unit include this)
#   short          go test -short on every package, except the tests in virtual time
#   unit           the same, without the packages that real runs
#   virtual_quick  the tests in virtual time: the simulator (100 seeds) and TestBubble...
#   virtual        the same with 1,000 seeds
#   virtual_all    the same, with more random cluster formations
#   race           short with the race detector, on the agent and Raft
#   race_all       the same on most packages
#   bubble_race    TestBubble... as in virtual, with the race detector
#   virtual_race   virtual_all with the race detector
#
# Stages with real servers:
#   real           every package outside lab/ that has such tests, each test in a process of its own
#   slow           the tests that real leaves out
#   copy_tool      copies with the real mariadb-backup (versions includes this)
#   smoke          one end-to-end test
#   clusters       a fixed selection of end-to-end tests, and lab/series
#   versions       the core journeys on MariaDB 10.11, and the router on MariaDB 11.8 and MySQL 8.4
#   mysql_80       takeover, the router and read locks on MySQL 8.0
#   faults         a network partition, killed processes and a lost host (needs root; lab includes this)
#   rolling        a rolling restart under load
#   lab            the packages in lab/, except lab/e2e
#   e2e            all of lab/e2e, two processes at a time
#   worlds         one sample of server settings
#   chaos          two minutes of random faults with a fixed seed (needs root)
#   benchmarks     every benchmark for a few seconds, without judging its figures
#
# Background stages get only the CPU time that the others leave, so they must not depend on the
# real clock. That is true of check, virtual* and bubble_race.
#
# suites.txt lists the packages and tests that are selected by name, and runtests runs them. If HA_TEST_FAILURES names a
# file, the failures are appended to it as well.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
export HA_DEPS_DIR=${HA_DEPS_DIR:-$PWD/.deps}
export HA_MYSQLD=${HA_MYSQLD:-$HA_DEPS_DIR/mysql/bin/mysqld}
# These are the settings of build.sh, so that each package is compiled once, and for all clones.
export CGO_ENABLED=0
[[ ${GOFLAGS:-} == *-trimpath* ]] || export GOFLAGS="${GOFLAGS:-} -trimpath"

# The tests that run whole agents in virtual time.
bubbles='TestBubble.*'
runtests=$PWD/.cache/runtests

# --- Cleaning up --------------------------------------------------------------

# Creates the temporary directory of this run; its path is short because it holds sockets. Every
# process of the run has that path in its environment, so clean_up finds it even after Ctrl-C.
begin_run() {
	RUN=$(mktemp -d "${TMPDIR:-/tmp}/ha.XXXX") || exit 1
	chmod 1777 "$RUN" # some servers run as another user
	export TMPDIR=$RUN HA_TEST_RUN=$RUN
	# The real stage starts some 500 servers, and each syncs 100 MB. That is much faster in memory.
	export HA_TEST_MEMORY=$RUN
	if has_room_in_memory; then HA_TEST_MEMORY=$(mktemp -d /dev/shm/ha.XXXX) && chmod 1777 "$HA_TEST_MEMORY" || exit 1; fi
	trap clean_up EXIT
	trap 'exit 130' INT TERM HUP
}

# Reports whether /dev/shm can hold 6 GB with as much memory to spare, and whether programs may run from it.
has_room_in_memory() {
	local room spare
	room=$(df --output=avail -k /dev/shm | tail -n 1) && spare=$(awk '/^MemAvailable/ { print $2 }' /proc/meminfo) &&
		((room > 6 << 20 && spare > 12 << 20)) && [[ -w /dev/shm && $(findmnt -n -o OPTIONS /dev/shm) != *noexec* ]]
} 2>/dev/null

leftover_pids() {
	local file pid
	for file in /proc/[0-9]*/environ; do
		pid=${file//[^0-9]/}
		if [[ $pid != "$$" && $pid != "$BASHPID" ]] && grep -qzFx "HA_TEST_RUN=$RUN" "$file" 2>/dev/null; then echo "$pid"; fi
	done
}

clean_up() {
	local pids
	trap '' INT TERM HUP
	stop_background
	pids=$(leftover_pids)
	if [[ -n $pids ]]; then
		echo "== killing leftover processes: $(ps -o comm= -p "${pids//$'\n'/,}" 2>/dev/null | sort | uniq -c | xargs)"
		kill -9 $pids 2>/dev/null
	fi
	rm -rf --one-file-system "$RUN" "$HA_TEST_MEMORY"
}

# --- Background stages --------------------------------------------------------

# The process ID, and process group ID, of the background stages.
background=

# Starts stages in a new session. Linux may divide CPU time among sessions first (autogroup), and
# a low priority inside our session would then not yield to agents and servers, which have their own.
start_background() {
	setsid scripts/test.sh --idle "$@" </dev/null &
	background=$!
}

stop_background() {
	jobs -pr | grep -qxF "$background" || return 0
	{
		kill -9 -- "-$background"
		wait "$background"
	} 2>/dev/null
}

# Gives this session the lowest priority that the system allows.
become_idle() {
	echo 19 >/proc/self/autogroup
	chrt --idle --pid 0 $$ || renice -n 19 -p $$ >/dev/null
} 2>/dev/null

# --- Selecting packages and tests ---------------------------------------------

# Prints the packages that match the patterns and have tests, as ./DIR.
packages() {
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "$@" | sed 's|^ha|.|'
}

# Prints the packages of the given sets in suites.txt.
packages_of() {
	packages $(awk -v sets=" $* " 'NF && index(sets, " " $1 " ") { print $2 }' scripts/suites.txt)
}

# Prints the lines of a set in suites.txt, which are jobs for runtests.
jobs_of() { sed -n "s/^$1 //p" scripts/suites.txt; }

# Prints the packages that have a test file that matches a pattern.
packages_matching() {
	local package
	for package in $(packages ./...); do
		if grep -qE "$1" "$package"/*_test.go; then echo "$package"; fi
	done
}

# Prints the packages in which -short skips something: their tests call testing.Short, directly or
# through a helper package such as mysqltest. These are the packages that start servers.
server_packages() {
	local helpers
	helpers=$(go list -f '{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}' ./... | xargs -d '\n' grep -lsF 'testing.Short()' |
		xargs -d '\n' dirname | xargs -d '\n' go list)
	{
		packages_matching 'testing\.Short\(\)'
		go list -test -f '{{.ImportPath}} {{join .Deps " "}} ' ./... | grep -Ff <(printf ' %s \n' $helpers) |
			sed -n 's|^ha\([^ ]*\)\.test .*|.\1|p'
	} | sort -u
}

# Prints the packages of the real stage.
real_packages() { server_packages | grep -vE '^\./lab(/|$)' | except $(packages_of simulator); }

# Copies its input without the lines that equal one of the arguments.
except() { grep -vxFf <(printf '%s\n' "$@"); }

# Prints a word that makes a job skip the test, for each test that the sets name in a package.
skipping() {
	awk -v package="$1" -v sets=" ${*:2} " '$2 == package && index(sets, " " $1 " ") { for (i = 3; i <= NF; i++) printf " !%s", $i }' scripts/suites.txt
}

# Prints the jobs of the real stage, in the order of the packages on its input.
real_jobs() {
	local package dir on_disk
	on_disk=$(packages_of on_disk)
	while read -r package; do
		dir=$HA_TEST_MEMORY
		if grep -qxF "$package" <<<"$on_disk"; then dir=$TMPDIR; fi
		echo "TMPDIR=$dir $package each !$bubbles$(skipping "$package" slow copy_tool)"
	done
}

# Prints the jobs for the end-to-end tests, without those that run alone. The tests of one file are
# in the same job, because they may share addresses.
e2e_jobs() {
	local package
	package=$(packages_of e2e)
	awk -F '[ (]' -v parts=16 -v package="$package" -v skip="$(skipping "$package" ci_alone timed)" '
		FNR == 1 { part = (part + 1) % parts }
		/^func Test/ { names[part] = names[part] " " $2 }
		END { for (i in names) print package names[i] skip }' "$package"/*_test.go
}

# with WORD... appends the words to each job on its input.
with() { sed "s|\$| $*|"; }

# run_jobs N [-race] runs the jobs on its input, N processes at a time.
run_jobs() { "$runtests" -results "$HA_TEST_RUN/results" -p "$@"; }

# run_on_servers N is run_jobs for tests that start HA_MYSQLD.
run_on_servers() {
	if [[ ! -x $HA_MYSQLD ]]; then
		echo "no mysqld at $HA_MYSQLD: run make deps, or set HA_MYSQLD"
		return 1
	fi
	run_jobs "$1"
}

# --- Stages -------------------------------------------------------------------

# -export compiles the packages, also those that no test imports.
stage_compile() { go list -export ./... >/dev/null && go build -o "$runtests" ./scripts/runtests && "$runtests" -link; }

stage_check() {
	local unformatted status=0
	unformatted=$(find . -path ./.deps -prune -o -name '*.go' -not -path '*/testdata/*' -print0 | xargs -0 -r gofmt -l) || status=1
	if [[ -n $unformatted ]]; then
		printf 'these files need make fmt:\n%s\n' "$unformatted"
		status=1
	fi
	go vet ./... || status=1
	# The linter's cache stores paths, so a cache shared between two clones reports files of the
	# wrong one. Its lock would cover the whole machine.
	GOLANGCI_LINT_CACHE=$PWD/.cache/golangci-lint \
		go tool -modfile=scripts/tools/go.mod golangci-lint run --allow-parallel-runners --timeout 1h ./... || status=1
	return $status
}

stage_pages() { packages_matching 'flag\.Bool\("rewrite"' | run_short 4; }

# run_short N [-race] runs the tests without a server in the packages on its input. These tests
# mostly wait for timers, so more packages run at a time than two cores would suggest.
run_short() { except $(packages_of simulator) | with "!$bubbles" -test.short | run_jobs "$@"; }

stage_short() { packages ./... | run_short 4; }
stage_unit() { packages ./... | except $(real_packages) | run_short 4; }
stage_race() { packages_of race | run_short 3 -race; }
stage_race_all() { packages_of race race_more | run_short 2 -race; }

bubble_jobs() { packages_matching "^func $bubbles" | with "$bubbles" "$@"; }

stage_virtual_quick() { { packages_of simulator | with -sim.runs=100 && bubble_jobs -test.short; } | run_jobs 2; }
stage_virtual() { { packages_of simulator && bubble_jobs -test.short; } | run_jobs 2; }
stage_virtual_all() { { packages_of simulator && bubble_jobs; } | run_jobs 2; }
stage_bubble_race() { bubble_jobs -test.short | run_jobs 2 -race; }
stage_virtual_race() { { packages_of simulator && bubble_jobs; } | run_jobs 2 -race; }

stage_real() {
	local first
	if ((EUID)); then echo "== NOT TESTED without root: virtual IPs, and faults of hosts and networks"; fi
	echo "== NOT TESTED: the real xtrabackup; the tests use a substitute"
	echo "== NOT TESTED in this stage: the real mariadb-backup; .ci/run and scripts/test.sh copy_tool test it"
	first=$(packages_of first)
	# The servers listen on free ports, and the tests spend more than half of their time waiting for them.
	{ echo "$first" && real_packages | except $first; } | real_jobs | run_on_servers 5
}

stage_slow() { jobs_of slow | run_on_servers 1; }
stage_copy_tool() { jobs_of copy_tool | run_on_servers 1; }
stage_smoke() { jobs_of smoke | run_on_servers 1; }
stage_faults() { jobs_of faults | run_on_servers 1; }
stage_rolling() { jobs_of rolling | HA_ROLLING=1 run_on_servers 1; }
stage_worlds() { jobs_of worlds | run_on_servers 1; }
stage_benchmarks() { jobs_of benchmarks | run_on_servers 1; }
stage_lab() { server_packages | grep -E '^\./lab(/|$)' | except $(packages_of e2e) | run_on_servers 1; }

stage_e2e() {
	local status=0
	e2e_jobs | run_on_servers 2 || status=1
	{ jobs_of ci_alone && jobs_of timed; } | run_on_servers 1 && return $status
}

stage_clusters() {
	local status=0
	jobs_of ci_paired | run_on_servers 2 || status=1
	jobs_of ci_alone | run_on_servers 1 && return $status
}

# on_server PROGRAM TARGET makes the jobs on its input use a server in HA_DEPS_DIR, or drops them if it is not installed.
on_server() {
	if [[ -x $HA_DEPS_DIR/$1 ]]; then
		sed "s|^|HA_MYSQLD=$HA_DEPS_DIR/$1 |"
	else
		cat >/dev/null
		echo "== NOT TESTED: ${1%%/*}; make $2 installs it" >&2
	fi
}

# The servers share one queue, so that no core waits for the last test on each of them.
stage_versions() {
	{
		{ jobs_of mariadb && jobs_of copy_tool; } | on_server mariadb/bin/mariadbd deps-mariadb
		jobs_of older | on_server mysql-8.4/bin/mysqld 'deps-mysql MYSQL=8.4'
		jobs_of mariadb_118 | on_server mariadb-11.8/bin/mariadbd 'deps-mariadb MARIADB=11.8'
	} | run_jobs 2
}

stage_mysql_80() { { jobs_of only_80 && jobs_of older; } | on_server mysql-8.0/bin/mysqld 'deps-mysql MYSQL=8.0' | run_jobs 2; }

stage_chaos() {
	if ((EUID)); then
		echo "== NOT TESTED without root: chaos"
		return
	fi
	# Unlike with go run, the program itself receives Ctrl-C and the signal of timeout, and can
	# remove its hosts.
	go build -o artifacts/chaos ./lab/chaos || return
	timeout --foreground -k 30 600 artifacts/chaos -minutes 2 -layout '3 data' -seed 1
}

# --- Running the stages -------------------------------------------------------

# Prints the failed tests and packages in a log. Each test comes with the first line of its last messages, because
# the logs of its servers bury the cause.
failures_in() {
	awk '/^    [a-z0-9_]+\.go:[0-9]+: / { message[++n] = substr($0, 1, 240) }
		/^(--- FAIL|FAIL[ \t]|panic: |runtests: (package|go|list))/ { print }
		/^--- FAIL/ { for (i = n > 12 ? n - 11 : 1; i <= n; i++) print message[i] }
		/^--- / { n = 0 }' "$1"
}

# Runs stages, and records each one that fails together with its failed tests and packages.
run_stages() {
	local stage began log
	for stage; do
		began=$SECONDS log=$HA_TEST_RUN/$stage.log
		if ! "stage_$stage" 2>&1 | tee -i "$log"; then
			{
				echo "stage $stage"
				failures_in "$log" | sed 's/^/    /'
			} >>"$HA_TEST_RUN/failures"
		fi
		echo "== stage $stage: $((SECONDS - began)) s"
	done
}

# This is the process that start_background starts.
if [[ ${1:-} == --idle ]]; then
	become_idle
	run_stages "${@:2}"
	exit 0
fi

background_stages=()
if [[ ${1:-} == --background ]]; then
	IFS=, read -ra background_stages <<<"${2:?--background needs a list of stages}"
	shift 2
fi
for stage in "${background_stages[@]}" "$@"; do
	if ! declare -F "stage_$stage" >/dev/null; then
		echo "test.sh: unknown stage $stage; the stages are: $(compgen -A function stage_ | sed 's/^stage_//' | xargs)" >&2
		exit 2
	fi
done

begin_run
if ! stage_compile; then
	echo "== FAILED: the code does not compile"
	exit 1
fi
if ((${#background_stages[@]})); then start_background "${background_stages[@]}"; fi
run_stages "$@"
if [[ -n $background ]] && ! wait "$background"; then
	echo "the background stages were interrupted" >>"$RUN/failures"
fi
if [[ -s $RUN/results ]]; then
	cp "$RUN/results" .cache/results.json
	"$runtests" -summary -results "$RUN/results"
fi
if [[ -s $RUN/failures ]]; then
	echo "== FAILED after $SECONDS s:"
	tee -a "${HA_TEST_FAILURES:-/dev/null}" <"$RUN/failures"
	exit 1
fi
echo "== all passed ($(echo "${background_stages[@]}" "$@")): $SECONDS s"
