#!/usr/bin/env bash
# Usage: test.sh [--background STAGE,...] STAGE...
#
# Compiles the module, runs the stages in order and lists the failures at the end. Only a compile
# error stops it early. It is called by make, which installs the dependencies first.
#
# Stages without a server:
#   compile        only compile the code and its tests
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
#   real           every package outside lab/ that has such tests, three processes at a time
#   slow           the tests that real leaves out
#   smoke          one end-to-end test
#   clusters       a fixed selection of end-to-end tests, and lab/series
#   older          the router and read locks on MySQL 8.0 and 8.4, and takeover on 8.0
#   mariadb        the core journeys on MariaDB 10.11
#   lab            the packages in lab/, except lab/e2e
#   e2e            all of lab/e2e, two processes at a time
#   worlds         one sample of server settings
#   chaos          two minutes of random faults with a fixed seed (needs root)
#
# Background stages get only the CPU time that the others leave, so they must not depend on the
# real clock. That is true of check, virtual* and bubble_race.
#
# suites.txt lists the packages and tests that are selected by name. If HA_TEST_FAILURES names a
# file, the failures are appended to it as well.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
export HA_DEPS_DIR=${HA_DEPS_DIR:-$PWD/.deps}
export HA_MYSQLD=${HA_MYSQLD:-$HA_DEPS_DIR/mysql/bin/mysqld}
# The tests build their binaries without cgo. With the same setting, each package is compiled once.
export CGO_ENABLED=0

# The tests that run whole agents in virtual time.
bubbles=^TestBubble
# The check stage runs go vet.
go_test=(go test -vet=off -timeout 40m)

# --- Cleaning up --------------------------------------------------------------

# Creates the temporary directory of this run; its path is short because it holds sockets. Every
# process of the run has that path in its environment, so clean_up finds it even after Ctrl-C.
begin_run() {
	RUN=$(mktemp -d "${TMPDIR:-/tmp}/ha.XXXX") || exit 1
	chmod 1777 "$RUN" # some servers run as another user
	export TMPDIR=$RUN HA_TEST_RUN=$RUN
	trap clean_up EXIT
	trap 'exit 130' INT TERM HUP
}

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
	rm -rf --one-file-system "$RUN"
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

# Prints the arguments of go test for each line of a set in suites.txt.
jobs_of() {
	local set package tests
	while read -r set package tests; do
		if [[ $set == "$1" ]]; then echo "$package${tests:+ -run ^(${tests// /|})\$}"; fi
	done <scripts/suites.txt
}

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

# Prints the arguments of go test for each package on its input, for the real stage. A package with
# many files of server tests is split into several jobs. Those come last, to keep all processes busy
# until the end.
real_jobs() {
	local package skip parts
	while read -r package; do
		skip=$bubbles$(awk -v p="$package" '$1 == "slow" && $2 == p { for (i = 3; i <= NF; i++) printf "|^%s$", $i }' scripts/suites.txt)
		parts=$(($(grep -l 'mysqltest\.' "$package"/*_test.go | wc -l) / 5))
		if ((parts < 2)); then
			echo "0 $package -skip $skip"
			continue
		fi
		grep -ohE '^func (Test|Fuzz|Example)\w*' "$package"/*_test.go | awk -v parts="$parts" -v job="1 $package -skip $skip" '
			{ names[NR % parts] = names[NR % parts] "|" $2 }
			END { for (i in names) print job " -run ^(" substr(names[i], 2) ")$" }'
	done | sort -s -k 1,1 | cut -d ' ' -f 2-
}

# Prints the arguments of go test for the end-to-end tests that run alone.
e2e_alone_jobs() {
	jobs_of ci_alone
	jobs_of timed
}

# Prints the arguments of go test for the end-to-end tests, without those that run alone. The tests of
# one file are in the same job, because they may share addresses.
e2e_jobs() {
	local package alone
	package=$(packages_of e2e)
	alone=$(e2e_alone_jobs | cut -d ' ' -f 3 | paste -sd '|')
	awk -F '[ (]' -v parts=16 -v job="$package -skip $alone" '
		FNR == 1 { part = (part + 1) % parts }
		/^func Test/ { names[part] = names[part] "|" $2 }
		END { for (i in names) print job " -run ^(" substr(names[i], 2) ")$" }' "$package"/*_test.go
}

# run_jobs N [ARGUMENT...] runs go test once for each line of its input, N at a time.
# Results on real servers are never taken from the cache.
run_jobs() {
	if [[ ! -x $HA_MYSQLD ]]; then
		echo "no mysqld at $HA_MYSQLD: run make deps, or set HA_MYSQLD"
		return 1
	fi
	sed "s|\$|${2:+ ${*:2}}|" | xargs -r -L 1 -P "$1" "${go_test[@]}" -count=1
}

# --- Stages -------------------------------------------------------------------

# -export compiles the packages and their tests without linking them.
stage_compile() { go list -export -test ./... >/dev/null; }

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

stage_pages() {
	"${go_test[@]}" -short $(packages_matching 'flag\.Bool\("rewrite"' | except $(packages_of simulator))
}

# Runs the tests without a server in the packages on its input. The arguments are flags of go test.
# These tests mostly wait for timers, so more packages run at a time than two cores would suggest.
run_short() { "${go_test[@]}" -short -skip "$bubbles" "$@" $(except $(packages_of simulator)); }

stage_short() { packages ./... | run_short -p 4; }
stage_unit() { packages ./... | except $(real_packages) | run_short -p 4; }
stage_race() { packages_of race | CGO_ENABLED=1 run_short -race -p 3; }
stage_race_all() { packages_of race race_more | CGO_ENABLED=1 run_short -race; }

run_simulator() { "${go_test[@]}" $(packages_of simulator) "$@"; }
run_bubbles() { "${go_test[@]}" -run "$bubbles" "$@" $(packages_matching "^func ${bubbles#^}"); }

# run_virtual FLAG [SIMULATOR_FLAG...] passes FLAG to the tests of whole agents.
run_virtual() {
	local status=0
	run_simulator "${@:2}" || status=1
	run_bubbles "$1" && return $status
}

stage_virtual_quick() { run_virtual -short -args -sim.runs=100; }
stage_virtual() { run_virtual -short; }
stage_virtual_all() { run_virtual -short=false; }
stage_bubble_race() { CGO_ENABLED=1 run_bubbles -race -short; }
stage_virtual_race() { CGO_ENABLED=1 run_virtual -race -race; }

stage_real() {
	local all alone status=0
	if ((EUID)); then echo "== NOT TESTED without root: virtual IPs, and faults of hosts and networks"; fi
	if [[ ! -x $HA_DEPS_DIR/mariadb/bin/mariadb-backup ]]; then
		echo "== NOT TESTED: rebuilds with a real mariadb-backup; make deps-mariadb installs it"
	fi
	echo "== NOT TESTED: the real xtrabackup; the tests use a substitute"
	all=$(real_packages)
	alone=$(packages_of alone)
	# The servers listen on free ports, and the tests spend about half of their time waiting for them.
	except $alone <<<"$all" | real_jobs | run_jobs 3 || status=1
	grep -xF "$alone" <<<"$all" | real_jobs | run_jobs 1 && return $status
}

stage_slow() { jobs_of slow | run_jobs 1; }
stage_smoke() { jobs_of smoke | run_jobs 1; }
stage_worlds() { jobs_of worlds | run_jobs 1 -args -sample; }
stage_lab() { server_packages | grep -E '^\./lab(/|$)' | except $(packages_of e2e) | run_jobs 1; }

stage_e2e() {
	local status=0
	e2e_jobs | run_jobs 2 || status=1
	e2e_alone_jobs | run_jobs 1 && return $status
}

stage_clusters() {
	local status=0
	jobs_of ci_paired | run_jobs 2 || status=1
	jobs_of ci_alone | run_jobs 1 && return $status
}

stage_older() {
	local series mysqld status=0
	for series in 8.0 8.4; do
		mysqld=$HA_DEPS_DIR/mysql-$series/bin/mysqld
		if [[ -x $mysqld ]]; then
			echo "== MySQL $series"
			{
				if [[ $series == 8.0 ]]; then jobs_of only_80; fi
				jobs_of older
			} | HA_MYSQLD=$mysqld run_jobs 2 || status=1
		else
			echo "== NOT TESTED: MySQL $series; make deps-mysql MYSQL=$series installs it"
		fi
	done
	return $status
}

stage_mariadb() {
	local mariadbd=$HA_DEPS_DIR/mariadb/bin/mariadbd
	if [[ ! -x $mariadbd ]]; then
		echo "== NOT TESTED: MariaDB; make deps-mariadb installs it"
		return
	fi
	jobs_of mariadb | HA_MYSQLD=$mariadbd run_jobs 2
}

stage_chaos() {
	# Unlike with go run, the program itself receives Ctrl-C and the signal of timeout, and can
	# remove its hosts.
	go build -o artifacts/chaos ./lab/chaos || return
	timeout --foreground -k 30 600 artifacts/chaos -minutes 2 -layout '3 data' -seed 1
}

# --- Running the stages -------------------------------------------------------

# Runs stages, and records each one that fails together with its failed tests and packages.
run_stages() {
	local stage began log
	for stage; do
		began=$SECONDS log=$HA_TEST_RUN/$stage.log
		if ! "stage_$stage" 2>&1 | tee -i "$log"; then
			{
				echo "stage $stage"
				grep -aE '^(--- FAIL|FAIL[[:space:]]|panic: )' "$log" | sed 's/^/    /'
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
if [[ -s $RUN/failures ]]; then
	echo "== FAILED after $SECONDS s:"
	tee -a "${HA_TEST_FAILURES:-/dev/null}" <"$RUN/failures"
	exit 1
fi
echo "== all passed ($(echo "${background_stages[@]}" "$@")): $SECONDS s"
