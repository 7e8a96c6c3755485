#!/usr/bin/env bash
# packages.sh [DIR] writes a .deb, a .rpm, a tarball and their checksums to DIR (default:
# artifacts/packages). The build is reproducible: the same commit gives the same bytes.
# packages.sh --version prints the version that the packages would have.
#
#   VERSION            overrides the release number in commands/version.go
#   GOARCH             amd64 or arm64 (default: this machine's)
#   SOURCE_DATE_EPOCH  the timestamp of all files (default: the commit's)
set -euo pipefail
umask 022
cd "$(dirname "${BASH_SOURCE[0]}")/.."
out=$(realpath -m "${1:-artifacts/packages}")

SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || echo 0)}
snapshot=
if [[ -z ${VERSION:-} ]]; then
	VERSION=$(sed -n 's/^const release = "\(.*\)"$/\1/p' commands/version.go)
	# Packages of a commit without the release's tag sort before the release, and by commit time.
	if commit=$(git describe --tags --always --dirty --abbrev=7 --candidates=0 2>/dev/null ||
		git describe --always --dirty --abbrev=7 --exclude='*' 2>/dev/null) && [[ ${commit#v} != "$VERSION" ]]; then
		snapshot="~$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${commit//-/.}"
	fi
fi
GOARCH=${GOARCH:-$(go env GOHOSTARCH)}
export VERSION SOURCE_DATE_EPOCH GOARCH LC_ALL=C TZ=UTC

# Prints a version that dpkg and rpm sort correctly: 1.2.0~rc1 < 1.2.0 < 1.2.0+5.g58fbfe8 < 1.2.1.
package_version() {
	if [[ $VERSION =~ ^v?([0-9]+(\.[0-9]+)*)(-([A-Za-z][A-Za-z0-9.]*))?(-([0-9]+)-(g[0-9a-f]+))?(-dirty)?$ ]]; then
		local m=("${BASH_REMATCH[@]}")
		echo "${m[1]}${m[4]:+~${m[4]}}${m[6]:++${m[6]}.${m[7]}}${m[8]:++dirty}"
	else # not a release number: sort before the first release, and by commit time
		echo "0~$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${VERSION//-/.}"
	fi
}
PACKAGE_VERSION=$(package_version)$snapshot
export PACKAGE_VERSION
if [[ ${1:-} == --version ]]; then
	echo "$PACKAGE_VERSION"
	exit 0
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files packaged=$work/packaged
mkdir -p "$files"/{man,completion,deploy} "$packaged"

echo "packages: ha $VERSION for $GOARCH"
scripts/build.sh "$files/ha"
native=$files/ha
if [[ $GOARCH != "$(go env GOHOSTARCH)" ]]; then
	native=$work/native
	GOARCH="" scripts/build.sh "$native"
fi

# The binary generates its own manual pages and shell completions.
"$native" man "$files/man"
for shell in bash zsh fish; do "$native" completion "$shell" >"$files/completion/ha.$shell"; done
tool() { GOARCH="" go tool -n -modfile=scripts/tools/packages/go.mod "$1"; }
# Convert the configuration reference to a manual page, without links and tables.
{
	printf '%% ha.toml 5\n# NAME\nha.toml - the configuration of an agent of ha\n\n'
	sed -z 's/\[\([^]]*\)\]([^)]*)/\1/g; s/^# Configuration/# DESCRIPTION/' docs/reference/configuration.md | awk '
		!/^\|/ { heads = 0; print; next }
		/^\|[-|]*$/ { next }
		!heads { heads = split($0, head, / *\| */); next }
		{
			n = split($0, cell, / *\| */)
			if (cell[2] == "–") { cell[2] = cell[3]; cell[3] = "" }
			printf "%s\n: %s", cell[2], cell[n - 1]
			for (i = 3; i < n - 1; i++) if (cell[i] != "" && cell[i] != "–") printf " (%s: %s)", head[i], cell[i]
			print "\n"
		}'
} >"$work/config.md"
"$(tool go-md2man)" -in "$work/config.md" -out "$files/man/ha.toml.5"

cp -r README.md CHANGELOG.md NOTICE docs "$files/"
cp -r deploy/{systemd,prometheus,grafana,helm} "$files/deploy/"
# Name the parts, because a user's inventory and package may lie beside the playbook.
cp -r --parents deploy/ansible/{ansible.cfg,ha.yml,inventory.example.yml,roles} "$files/"
cp --parents deploy/packages/dpkg.cfg "$files/"
cp deploy/packages/ha.toml.example "$files/"

# Files that only the .deb and the .rpm contain, or that differ there.
cp -r "$files/man" deploy/packages/{mysqld.conf,generator.sh,needrestart.conf,postinstall.sh,preremove.sh,postremove.sh} "$packaged/"
gzip -9n "$packaged"/man/*
for unit in deploy/systemd/*.service; do
	sed -e 's|/usr/local/bin/ha|/usr/bin/ha|' -e '/^# The agent beside/s| Install:||' -e '/^#   \(cp\|systemctl\) /d' "$unit" >"$packaged/${unit##*/}"
done
chmod -R u=rwX,go=rX "$work"
find "$work" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +

# Replace earlier packages, and leave other files in the directory alone.
mkdir -p "$out"
rm -f "$out"/ha[_-]*.{deb,rpm,tar.gz}
nfpm=$(tool nfpm)
config=$PWD/deploy/packages/nfpm.yaml
for kind in deb rpm; do
	(cd "$work" && "$nfpm" package --config "$config" --packager "$kind" --target "$out" >/dev/null)
done
tar -C "$work" --transform "s|^files|ha-$PACKAGE_VERSION|" --sort=name --owner=0 --group=0 --numeric-owner --format=gnu -cf - files |
	gzip -9n >"$out/ha-$PACKAGE_VERSION-linux-$GOARCH.tar.gz"
cd "$out"
sha256sum -- ha[_-]*.{deb,rpm,tar.gz} | tee SHA256SUMS
