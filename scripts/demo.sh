#!/usr/bin/env bash
# demo.sh shows a switchover and a failover on real servers. Three agents form a cluster, and an application
# writes through a router. It exits with 0 only if the switchover caused no error and no row was lost.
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
			say "the demo failed; the logs end with"
			tail -n 20 "$sandbox"/n*/agent.log "$sandbox"/router/router.log
		fi
		say "removing the sandbox"
		"$dir/ha" sandbox down --purge --dir "$sandbox" || status=1
	fi
	rm -rf "$dir"
	exit "$status"
}
trap finish EXIT
trap 'exit 130' INT TERM

await_healthy() {
	local i
	for ((i = 0; i < 120; i++)); do
		"$ha" sandbox status --dir "$sandbox" >/dev/null 2>&1 && return
		sleep 0.5
	done
	"$ha" sandbox status --dir "$sandbox"
}

start_writer() {
	say "an application writes one row per millisecond through the router"
	"$dir/writer" --dir "$sandbox" "$@" &
	writer=$!
	sleep 3
}

stop_writer() {
	sleep 2
	say "the application stops and checks that every server has every acknowledged row"
	local pid=$writer
	writer=
	kill -INT "$pid"
	wait "$pid"
}

cp ha "$dir/ha" || exit
CGO_ENABLED=0 go build -o "$dir/writer" ./lab/bench/writer || exit
ha=$dir/ha

say "starting three agents, three database servers and a router (ha sandbox up)"
# Use separate addresses, so that another running sandbox is not disturbed.
"$ha" sandbox up --dir "$sandbox" --base-address "${HA_DEMO_BASE:-127.0.90.0}" || exit

start_writer --no-errors
say "ha switchover (the router moves the application's session)"
"$ha" switchover --config "$sandbox/client.toml" || exit
stop_writer || exit
await_healthy || exit

start_writer
primary=$("$ha" sandbox status --dir "$sandbox" -o json | sed -n 's/^  "primary": "\(.*\)",$/\1/p')
[[ -n $primary ]] || exit 1

say "ha sandbox kill $primary mysqld (SIGKILL to the primary; a statement in flight gets an error)"
"$ha" sandbox kill "$primary" mysqld --dir "$sandbox" || exit
say "ha status, immediately"
"$ha" sandbox status --dir "$sandbox"
sleep 1
say "ha status, a second later"
"$ha" sandbox status --dir "$sandbox"

say "waiting until $primary is back as a replica"
await_healthy || exit
"$ha" sandbox status --dir "$sandbox"
stop_writer
