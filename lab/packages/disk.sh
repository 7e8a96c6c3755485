#!/usr/bin/env bash
# disk.sh ROOT makes ROOT/guest/disk.img, a disk with the files of ROOT, for the guest of the confined suite. It needs root.
set -euo pipefail
root=$1
[[ ! -e $root/guest/disk.img ]] || exit 0
mkdir -p "$root/root/.ssh"
[[ -e $root/root/.ssh/id_ed25519 ]] || unshare --mount bash -ec \
	'mount --rbind /dev "$1/dev"; chroot "$1" ssh-keygen -q -t ed25519 -N "" -C guest -f /root/.ssh/id_ed25519' keygen "$root"
cp "$root/root/.ssh/id_ed25519.pub" "$root/root/.ssh/authorized_keys"
echo 'kernel.printk_ratelimit=0' >"$root/etc/sysctl.d/denials.conf"
rm -f "$root"/etc/systemd/system/timers.target.wants/* "$root"/var/lib/apt/lists/*_* # a step of the clock would fire all timers
# Only the server's profile matters, and compiling the others is slow.
find "$root/etc/apparmor.d" -maxdepth 1 -type f ! -name '*mysqld' ! -name '*mariadbd' -delete
rm -f "$root.img"
mkfs.ext4 -q -d "$root" "$root.img" 8G
mkdir -p "$root/guest"
mv "$root.img" "$root/guest/disk.img"
