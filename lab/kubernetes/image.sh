#!/usr/bin/env bash
# image.sh builds images from the instructions of deploy/container/Containerfile, without a registry.
#
#   image.sh DIR base mysql|mariadb
#       writes all but the binary to DIR/images, where the nodes of cluster.sh find it when they start
#   DIR/enter image.sh DIR load mysql|mariadb BINARY TAG
#       adds the binary as a thin layer, and loads the result on all nodes as example/ha:TAG
set -euo pipefail
umask 022
here=$(dirname "$(realpath "$0")") dir=$(realpath "$1") action=$2 flavor=$3
deps=$(realpath "${HA_DEPS_DIR:-$here/../../.deps}") images=$dir/images work=$(mktemp -d -p "$dir")
trap 'rm -rf --one-file-system "$work"' EXIT
mkdir -p "$images" "$work/blobs/sha256"

# Prints the arguments of an instruction.
instruction() { sed -e ':a' -e '/\\$/{N;s/\\\n//;ba}' "$here/../../deploy/container/Containerfile" | sed -n "s/^$1 //p"; }

# Stores its input, and prints the descriptor.
blob() { # media type
	local file sum
	file=$(mktemp -p "$work")
	sum=$(tee "$file" | openssl sha256 -r | cut -d' ' -f1)
	printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %d}' "$1" "$sum" "$(stat -c %s "$file")"
	mv "$file" "$work/blobs/sha256/$sum"
}

layer() { tar -C "$1" --numeric-owner -c . | blob layer.v1.tar; }

# Prints an OCI archive with the stored blobs. It may name layers that the nodes have already.
archive() { # name, settings, descriptors of the layers
	jq -s --argjson config "$2" --arg arch "$(dpkg --print-architecture)" \
		'{architecture: $arch, os: "linux", $config, rootfs: {type: "layers", diff_ids: map(.digest)}}' <<<"$3" | blob config.v1+json |
		jq --argjson layers "$(jq -s . <<<"$3")" '{schemaVersion: 2, config: ., $layers}' | blob manifest.v1+json |
		jq --arg name "$1" '{schemaVersion: 2, manifests: [.annotations["io.containerd.image.name"] = $name]}' >"$work/index.json"
	echo '{"imageLayoutVersion": "1.0.0"}' >"$work/oci-layout"
	tar -C "$work" -c oci-layout index.json blobs
}

case $action in
base)
	install -D "$deps/containerd/usr/bin/catatonit" "$work/pause/pause"
	archive localhost/pause:1 '{"Entrypoint": ["/pause", "-P"], "User": "65535"}' "$(layer "$work/pause")" >"$images/pause.tar"
	"$here/../container/root.sh" "$work/root" "$flavor" "$deps/systemd-mariadb/root" "$deps"
	chroot "$work/root" sh -c "$(instruction RUN)"
	layer "$work/root" >"$images/$flavor.json"
	archive "localhost/$flavor:base" '{}' "$(<"$images/$flavor.json")" >"$images/$flavor.tar"
	;;
load)
	install -D "$4" "$work/root$(instruction 'COPY ha')"
	settings=$(jq -n --arg variables "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/mysql/bin $(instruction ENV)" \
		--arg User "$(instruction USER | tail -n 1)" --arg StopSignal "$(instruction STOPSIGNAL)" --arg volume "$(instruction VOLUME)" \
		--argjson Entrypoint "$(instruction ENTRYPOINT)" --argjson Cmd "$(instruction CMD)" \
		'{Env: [$variables | splits(" +")], $User, $StopSignal, $Entrypoint, $Cmd, Volumes: {($volume): {}}}')
	# This is the full form of the short name. Nothing is pulled.
	archive "docker.io/example/ha:$5" "$settings" "$(<"$images/$flavor.json") $(layer "$work/root")" >"$work/ha.tar"
	for n in 1 2 3; do
		pid=$(<"${HA_KUBERNETES_DIR:?run this through DIR/enter}/node$n.pid")
		nsenter -t "$pid" --mount --pid="/proc/$pid/ns/pid_for_children" ctr -n k8s.io images import "$work/ha.tar" >/dev/null
	done
	;;
*) echo "image.sh: unknown action $action: use base or load" >&2 && exit 2 ;;
esac
