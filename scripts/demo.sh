#!/usr/bin/env bash
# demo.sh shows a failover on real servers. Three agents form a cluster, an application writes, the
# primary's mysqld is killed, and the application continues. It exits with 0 only if no row was lost.
# Run it with `make demo`, which installs the dependencies and builds ha first.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export HA_MYSQLD=${HA_MYSQLD:-$PWD/.deps/mysql/bin/mysqld}

dir=$(mktemp -d "${TMPDIR:-/tmp}/ha-demo.XXXXXX")
sandbox=$dir/sandbox
writer=

say() { printf '\n== %s\n' "$*"; }

# Removes the sandbox, however the script ends.
finish() {
	local status=$?
	trap - EXIT INT TERM
	if [[ -n $writer ]]; then
		kill "$writer" 2>/dev/null && wait "$writer" 2>/dev/null
	fi
	if [[ -x $dir/ha && -e $sandbox/sandbox.json ]]; then
		if ((status)); then
			say "the demo failed; the agents' logs end with"
			tail -n 20 "$sandbox"/n*/agent.log
		fi
		say "removing the sandbox"
		"$dir/ha" sandbox down --purge --dir "$sandbox" || status=1
	fi
	rm -rf "$dir"
	exit "$status"
}
trap finish EXIT
trap 'exit 130' INT TERM

cp ha "$dir/ha" || exit
go build -o "$dir/writer" ./bench/writer || exit
ha=$dir/ha

say "starting three agents and three database servers (ha sandbox up)"
# Use separate addresses, so that another running sandbox is not disturbed.
"$ha" sandbox up --dir "$sandbox" --base-address "${HA_DEMO_BASE:-127.0.90.0}" || exit

say "an application writes one row per millisecond to whichever server is writable"
"$dir/writer" --dir "$sandbox" &
writer=$!
sleep 4
primary=$("$ha" sandbox status --dir "$sandbox" -o json | sed -n 's/^  "primary": "\(.*\)",$/\1/p')
[[ -n $primary ]] || exit 1

say "ha sandbox kill $primary mysqld (SIGKILL to the primary)"
"$ha" sandbox kill "$primary" mysqld --dir "$sandbox" || exit
say "ha status, immediately"
"$ha" sandbox status --dir "$sandbox"
sleep 1
say "ha status, a second later"
"$ha" sandbox status --dir "$sandbox"

say "waiting until $primary is back as a replica"
healthy=
for ((i = 0; i < 120; i++)); do
	if "$ha" sandbox status --dir "$sandbox" >/dev/null 2>&1; then
		healthy=1
		break
	fi
	sleep 0.5
done
"$ha" sandbox status --dir "$sandbox"
[[ -n $healthy ]] || exit 1
sleep 2

say "the application stops and checks that every server has every acknowledged row"
kill -INT "$writer"
wait "$writer"
status=$?
writer=
exit "$status"
