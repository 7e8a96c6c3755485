#!/usr/bin/env bash
# build.sh OUT builds the static binary. It needs only Go. The build is reproducible: the same commit
# and the same Go release give the same bytes.
#
#   VERSION  what `ha version` prints (default: the output of git describe)
#   GOARCH   amd64 or arm64 (default: this machine's)
set -euo pipefail
out=$1
[[ $out == /* ]] || out=$PWD/$out
cd "$(dirname "${BASH_SOURCE[0]}")/.."
version=${VERSION:-$(git describe --tags --always --dirty 2>/dev/null || echo dev)}
# Override the user's settings, which would change the binary.
export CGO_ENABLED=0 GOFLAGS=-mod=readonly GOAMD64=v1 GOARM64=v8.0 GOFIPS140=off
exec go build -trimpath -buildvcs=false -ldflags "-s -w -X ha/commands.version=$version" -o "$out" .
