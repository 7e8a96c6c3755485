#!/usr/bin/env bash
# fuzz.sh [TIME] runs every fuzz target for TIME (default: 20s). go test saves a failing input in
# the package's testdata/fuzz; commit it with the fix.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
time=${1:-20s}
while IFS=: read -r file line; do
	target=${line#func }
	echo "== fuzz ${file%/*} ${target%%(*} for $time"
	go test -run '^$' -fuzz "^${target%%(*}\$" -fuzztime "$time" "./${file%/*}"
done < <(grep -ro --include='*_test.go' '^func Fuzz[A-Za-z0-9_]*(' -- * | sort)
