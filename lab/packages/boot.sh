# Run by host_test.go in namespaces of its own: ROOT is a directory that nobody writes to, DIR
# takes what the host writes, MYSQL has a server and its clients. Its first process is systemd.
set -e
root=$1 dir=$2 name=$3 mysql=$4
mount --make-rprivate /
mkdir -p "$dir"/{upper,work,root}
mount -t overlay -o "lowerdir=$root,upperdir=$dir/upper,workdir=$dir/work" "$name" "$dir/root"
cd "$dir/root"
mount -t proc proc proc
mount --bind proc/sys proc/sys # systemd would set what this whole machine has in common
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev
for device in null zero full random urandom tty; do
	touch "dev/$device"
	mount --bind "/dev/$device" "dev/$device"
done
mkdir dev/pts dev/shm opt/mysql
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
mount -t tmpfs shm dev/shm
mount -t tmpfs -o mode=755 run run
mount -t tmpfs tmp tmp
mount --bind "$mysql" opt/mysql
mount -o remount,bind,ro opt/mysql
mkdir -p ".$(dirname "$mysql")" # a server may have the path of its plugins compiled in
[[ -e .$mysql ]] || ln -s /opt/mysql ".$mysql"
ln -s /opt/mysql/bin/mysqld usr/sbin/mysqld
ln -s /opt/mysql/bin/mysql usr/bin/mysql
hostname "$name"
echo "$name" >etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >etc/hosts
: >etc/machine-id
rm -f etc/resolv.conf
ip link set lo up
pivot_root . mnt # this machine's files are out of reach from here on
exec chroot . /bin/bash -c 'umount -l /mnt
	exec env -i container=other setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio,-sys_boot,-syslog,-mac_admin,-mac_override \
		/lib/systemd/systemd --unit=multi-user.target --log-target=console --log-level=warning'
