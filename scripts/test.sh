#!/usr/bin/env bash
# Usage: test.sh [--check] [--record FILE] [--minutes N] [FLAG...] [./PACKAGE...]
#
# Runs the tests that the flags of scripts/runtests select; by default those of make test. It then lists the slowest
# tests, the reasons for skips, and the failures. Only a compile error stops it early. make calls it, after installing
# the dependencies.
#
#   --check        also run scripts/check.sh
#   --record FILE  keep the results there, and do not repeat those whose inputs are unchanged
#   --minutes N    stop after that time
#
# The checks and the tests in virtual time run in the background, with the CPU time that the others leave.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
export HA_DEPS_DIR=${HA_DEPS_DIR:-$PWD/.deps}
# These are the settings of build.sh, so that each package is compiled once, and for all clones.
export CGO_ENABLED=0
[[ ${GOFLAGS:-} == *-trimpath* ]] || export GOFLAGS="${GOFLAGS:-} -trimpath"

# --- Cleaning up --------------------------------------------------------------

# Creates the temporary directory of this run; its path is short because it holds sockets. Every
# process of the run has that path in its environment, so clean_up finds it even after Ctrl-C.
begin_run() {
	RUN=$(mktemp -d "${TMPDIR:-/tmp}/ha.XXXX") || exit 1
	chmod 1777 "$RUN" # some servers run as another user
	export TMPDIR=$RUN HA_TEST_RUN=$RUN
	# make test starts some 500 servers, and each syncs 100 MB. That is much faster in memory.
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
	# A test that was interrupted has not unmounted its small disk.
	findmnt -rn -o TARGET | grep -e "^$RUN/" -e "^$HA_TEST_MEMORY/" | sort -r | xargs -r umount -l
	rm -rf --one-file-system "$RUN" "$HA_TEST_MEMORY"
}

# --- The background -----------------------------------------------------------

# The process ID, and process group ID, of the background.
background=

# Starts the idle steps in a new session. Linux may divide CPU time among sessions first (autogroup), and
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

# --- Main ---------------------------------------------------------------------

check= idle= record= flags=() packages=() arguments=("$@")
while (($#)); do
	case $1 in
	--idle) idle=1 ;;
	--check) check=1 ;;
	--record) record=$2 && shift ;;
	--minutes)
		if [[ ! ${2:-} =~ ^[1-9][0-9]*$ ]]; then
			echo "BUDGET (--minutes) takes whole minutes, such as 120, and not '${2:-}'" >&2
			exit 2
		fi
		export HA_TEST_UNTIL=${HA_TEST_UNTIL:-$(($(date +%s) + 60 * $2))}
		shift
		;;
	./*) packages+=("$1") ;;
	*) flags+=("$1") ;;
	esac
	shift
done

step() {
	.cache/runtests -results "${record:-$HA_TEST_RUN/results}" ${record:+-resume} -until "${HA_TEST_UNTIL:-0}" "${flags[@]}" "$1" "${packages[@]}"
}

# This is the process that start_background starts.
if [[ -n $idle ]]; then
	become_idle
	status=0
	step idle || status=1
	[[ -z $check ]] || scripts/check.sh || status=1
	echo "== the background has ended after $SECONDS s"
	exit $status
fi

begin_run
# -export compiles the packages, also those that no test imports.
if ! { go list -export ./... >/dev/null && go build -o .cache/runtests ./scripts/runtests && step link; }; then
	echo "== FAILED: the tests cannot be built"
	exit 1
fi
echo "== built after $SECONDS s"
status=0
start_background "${arguments[@]}"
step run || status=1
echo "== the foreground has ended after $SECONDS s"
wait "$background" || status=2
[[ -n $record ]] || cp "$RUN/results" .cache/results.json
echo "== NOT TESTED: the real xtrabackup; the tests use a substitute"
step report || status=1
((status != 2)) || echo "== FAILED: the checks, or the start of the tests in virtual time; see above"
if ((status)); then
	echo "== FAILED after $SECONDS s"
	exit 1
fi
echo "== all passed: $SECONDS s"
