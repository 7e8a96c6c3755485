package packages_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"ha/lab/hosts"
	"ha/lab/hosts/hoststest"
)

// This file boots a guest with a kernel of its own, which is user-mode Linux, inside an ordinary host.

// guest is a machine whose kernel enforces AppArmor, and has a clock of its own.
type guest struct {
	*host
	outer *host
}

// connectGuest bridges the outer host's network to a tap device. The guest's driver truncates frames that are larger
// than the MTU, so no host may leave their segmentation to the device.
const connectGuest = `set -e
mkdir /dev/net; mknod /dev/net/tun c 10 200
ip link add br0 up type bridge
ip tuntap add tap0 mode tap
ip link set tap0 up master br0 gso_max_segs 1
address=$(ip -4 -br address show eth0 | awk '{print $3}')
ip address flush eth0; ip link set eth0 master br0; ip address add $address dev br0`

const (
	// guestKernel takes the last byte of the guest's MAC address and a script that runs before systemd.
	guestKernel = `TMPDIR=/dev/shm setsid -f linux.uml mem=3G seccomp=on uml_dir=/run umid=guest ubd0=/var/tmp/cow,/guest/disk.img root=/dev/ubda rw \
		vec0:transport=tap,ifname=tap0,mac=02:00:00:00:01:%02x con=null con0=null,fd:1 log_buf_len=4M lsm=apparmor norandmaps \
		$(printf 'systemd.mask=%%s ' {ldconfig,modprobe@,getty@tty1,systemd-{sysusers,hwdb-update,journal-catalog-update,binfmt,firstboot}}.service) \
		init=/bin/sh -- -c '"%s; exec /sbin/init"' >/var/log/guest.log 2>&1 </dev/null`
	guestSetup = "ip link set vec0 name eth0 up; ip address add %[2]s/24 dev eth0; echo %[1]s >/etc/hostname; echo 127.0.0.1 localhost %[1]s >/etc/hosts; " +
		": >/etc/resolv.conf; rm -f /var/lib/mysql/auto.cnf"
)

// withoutAppArmor makes a host of the same root that shares this machine's kernel.
const withoutAppArmor = "rm -f etc/systemd/system/*.wants/{apparmor,ssh}*; ip link set eth0 gso_max_segs 1 || true"

// addGuest boots a guest at 10.0.0.number, with ha's package in /root.
func (s *site) addGuest(name string, number int) *guest {
	s.Helper()
	if out, err := exec.Command("./disk.sh", *serverRoot).CombinedOutput(); err != nil {
		s.Fatalf("disk.sh: %v: %s", err, out)
	}
	addr := fmt.Sprint("10.0.0.", number)
	config := hosts.Config{Name: name + "-outer", Addr: fmt.Sprint("10.0.0.", 100+number), Root: *serverRoot}
	outer := &host{hoststest.Boot(s.T, s.network, config, commandTimeout)}
	outer.Exec(connectGuest)
	outer.Exec(fmt.Sprintf(guestKernel, number, fmt.Sprintf(guestSetup, name, addr)))

	inner := *outer.Host
	inner.Name = name
	inner.Host = outer.Through(addr, "ssh", "-o", "StrictHostKeyChecking=accept-new", "-o", "LogLevel=error", "-o", "ConnectTimeout=20",
		"-o", "ControlMaster=auto", "-o", "ControlPath=/run/ssh-guest", "-o", "ControlPersist=600", addr)
	g := &guest{&host{&inner}, outer}
	s.Cleanup(func() {
		if s.Failed() {
			console, _ := outer.TryWithin(time.Minute, "tail -n 30 /var/log/guest.log")
			state, _ := g.TryWithin(time.Minute, "ha status; journalctl -n 60 -u ha -o cat; tail -n 20 /var/log/mysql/error.log /var/lib/*.log; "+listDenials)
			s.Logf("%s:\n%s\n%s", name, console, state)
		}
	})
	g.shows("up", hosts.AwaitSystemd+" && echo up")
	deb, err := os.ReadFile(s.deb)
	must(s.T, err)
	g.Write("/root/"+filepath.Base(s.deb), string(deb))
	return g
}

// listDenials prints what AppArmor has refused, except for reading what only describes the system, and for the thread
// priorities that InnoDB tries to raise when it runs as root.
const listDenials = `dmesg | grep DENIED | grep -vE 'name="/(proc|sys)/.*denied_mask="r"|capname="sys_nice"' | sed -E 's/.*operation=//; s/ (pid|fsuid|ouid)=[0-9]+//g' | sort -u`

// checkConfined checks that mysqld runs under its profile, and that nothing was denied since the last call.
func (g *guest) checkConfined() {
	g.Helper()
	g.says("(enforce)", "cat /proc/$(pgrep -ou mysql -x 'mysqld|mariadbd')/attr/current")
	if denied := g.Exec(listDenials + "; dmesg -C"); denied != "" {
		g.Errorf("%s: AppArmor has denied:\n%s", g.Name, denied)
	}
}

// signal sends a signal to the guest's kernel.
func (g *guest) signal(name string) { g.outer.Exec("kill -" + name + " $(cat /run/guest/pid)") }
