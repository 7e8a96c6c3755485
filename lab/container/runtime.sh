#!/usr/bin/env bash
# runtime.sh DIR mysql|mariadb COMMAND... runs a command with a Podman of its own, which stores everything in DIR.
# Its networks, mounts and processes are in private namespaces, and end with the command. It needs root and
# "scripts/deps.sh container".
#
# "docker" runs Podman, and "docker compose" runs Docker Compose on Podman's socket. SERVER_IMAGE names an image that
# is made from Debian's packages and laid out like the official image of MySQL 8.4 or MariaDB.
set -euo pipefail
if (($$ != 1)); then
	exec unshare --net --mount --ipc --pid --mount-proc --fork --kill-child "$BASH" "$0" "$@"
fi
mkdir -p "$1/bin"
dir=$(realpath "$1") flavor=$2
shift 2
deps=$(realpath "${HA_DEPS_DIR:-$(dirname "$0")/../../.deps}")
export PATH=$dir/bin:$PATH:/usr/sbin:/sbin SERVER_IMAGE=localhost/$flavor DOCKER_HOST=unix:///run/podman.sock
export CONTAINERS_CONF=$dir/containers.conf CONTAINERS_STORAGE_CONF=$dir/storage.conf DOCKER_CONFIG=$dir
echo '{}' >"$dir/config.json"

ip link set lo up
# The upstream DNS server knows no names. Podman would replace a loopback address with those of public servers.
ip address add 192.0.2.53/32 dev lo
dnsmasq --conf-file=/dev/null --pid-file --no-resolv --no-hosts --bind-interfaces --listen-address=192.0.2.53 --address=/#/
echo 'nameserver 192.0.2.53' >"$dir/resolv.conf"
mount --bind "$dir/resolv.conf" /etc/resolv.conf
for path in /run /dev/shm /var/lib; do mount -t tmpfs tmpfs "$path"; done
# crun supports cgroup v1 or v2, but not both at once. The containers stay in the caller's cgroups.
! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified

cat >"$CONTAINERS_STORAGE_CONF" <<-EOF
	[storage]
	driver = "overlay"
	graphroot = "$dir/storage"
	runroot = "/run/containers"
EOF
cat >"$CONTAINERS_CONF" <<-EOF
	[containers]
	cgroups = "disabled"
	default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
	http_proxy = false
	log_driver = "k8s-file"
	[engine]
	cgroup_manager = "cgroupfs"
	events_logger = "file"
	[network]
	network_backend = "netavark"
	network_config_dir = "$dir/networks"
EOF
cat >"$dir/bin/docker" <<-EOF
	#!/bin/sh
	[ "\$1" = compose ] || exec podman "\$@"
	shift
	exec "$deps/compose/bin/docker-compose" "\$@"
EOF
chmod +x "$dir/bin/docker"

make_image() {
	local root=$dir/root
	"$(dirname "$0")/root.sh" "$root" "$flavor" "$deps/debian-mariadb/root" "$deps"
	tar -C "$root" -c . | podman import -q -c 'VOLUME /var/lib/mysql' -c 'ENTRYPOINT ["docker-entrypoint.sh"]' -c 'CMD ["mysqld"]' \
		-c "ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/mysql/bin" - "$SERVER_IMAGE" >/dev/null
	rm -rf "$root"
}

if ! podman image exists "$SERVER_IMAGE"; then
	echo "making the image $SERVER_IMAGE" >&2
	make_image
fi
podman system service --time 0 "$DOCKER_HOST" >"$dir/service.log" 2>&1 &
timeout 30 sh -c 'until [ -S /run/podman.sock ]; do sleep 0.1; done'
"$@"
