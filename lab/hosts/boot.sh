# The first process of a host that Boot starts. The arguments are described by Config in boot.go.
# It writes to file descriptor 3 when the host can be entered.
set -e
name=$1 dir=$2 root=$3 mysql=$4 setup=$5 systemctl=$6
mount --make-rprivate /
hostname "$name"
files=$dir/files
if [[ $root ]]; then
	mkdir -p "$files" "$dir"/{work,root}
	mount -t overlay -o "redirect_dir=on,lowerdir=$root,upperdir=$files,workdir=$dir/work" "$name" "$dir/root"
	cd "$dir/root"
	mount -t sysfs -o ro sysfs sys
	mount -t tmpfs -o mode=755 dev dev
	for device in null zero full random urandom tty; do
		touch "dev/$device"
		mount --bind "/dev/$device" "dev/$device"
	done
	mkdir dev/pts dev/shm
	mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
	mount -t tmpfs shm dev/shm
	ln -s pts/ptmx dev/ptmx
	cp -P /dev/{fd,stdin,stdout,stderr} dev
	private=()
else
	private=(etc usr/local/bin usr/local/sbin var) # $dir may be in /var
	mkdir -p "$files"/{usr/local/{bin,sbin},var/{lib,log,backups,tmp}}
	ln -s /run "$files/var/run"
	cp -a /etc "$files/etc"
	rm -rf "$files"/etc/{ha,mysql,systemd/system}
	mkdir "$files/etc/ha"
	cd /
fi
[[ -z $mysql ]] || mount --bind -o ro "$mysql" opt
for path in "${private[@]}"; do mount --bind "$files/$path" "$path"; done
mount -t proc proc proc
mount -t tmpfs -o mode=755 run run
mount -t tmpfs tmp tmp
rm -f etc/{hostname,hosts,resolv.conf}
echo "$name" >etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >etc/hosts

if [[ $systemctl ]]; then
	install -m 755 <(echo "$systemctl") usr/local/sbin/systemctl
	init='while :; do sleep infinity; done' # bash reaps orphans meanwhile
else
	mount --bind -o ro proc/sys proc/sys # systemd would change settings of the whole machine
	mount --make-shared run # as on a real host; LoadCredential= needs it
	mount -t cgroup2 cgroup2 sys/fs/cgroup
	: >etc/machine-id
	init='exec env -i container=other setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio,-sys_boot,-syslog,-mac_admin,-mac_override \
		/lib/systemd/systemd --unit=multi-user.target --log-target=console --log-level=warning'
fi
eval "$setup"
init="echo >&3; exec 3>&-; $init"
if [[ $root ]]; then
	pivot_root . mnt
	exec chroot . /bin/bash -ec "umount -l /mnt; $init" # this machine's files are now out of reach
fi
mkdir /run/home
cd /run/home
exec bash -c "$init"
