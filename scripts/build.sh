#!/usr/bin/env bash
# build.sh OUT builds the static binary. It needs only Go. The build is reproducible: the same commit
# and the same Go release give the same bytes.
#
#   VERSION  overrides the release number in commands/version.go
#   GOOS     linux, or darwin for the client commands only (default: this machine's)
#   GOARCH   amd64 or arm64 (default: this machine's)
set -euo pipefail
out=$1
[[ $out == /* ]] || out=$PWD/$out
cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$(git describe --always --dirty --abbrev=7 --exclude='*' 2>/dev/null || true)
# Override the user's settings, which would change the binary.
export CGO_ENABLED=0 GOFLAGS=-mod=readonly GOAMD64=v1 GOARM64=v8.0 GOFIPS140=off
exec go build -trimpath -buildvcs=false -ldflags "-s -w -X ha/commands.commit=$commit${VERSION:+ -X ha/commands.version=$VERSION}" -o "$out" .
