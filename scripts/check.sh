#!/usr/bin/env bash
# check.sh runs gofmt, go vet and golangci-lint.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
export CGO_ENABLED=0

status=0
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
exit $status
