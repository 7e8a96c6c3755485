package install_test

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// patience limits one step.
const patience = 3 * time.Minute

//go:embed systemctl.sh
var systemctl string

// boot makes a host of a root directory that nobody writes to, and prepares it as a boot would.
// What is mounted and started ends with the process.
const boot = `set -e
root=$1 dir=$2 name=$3
mount --make-rprivate /
mkdir -p $dir/upper $dir/work $dir/root
mount -t overlay -o redirect_dir=on,lowerdir=$root,upperdir=$dir/upper,workdir=$dir/work $name $dir/root
cd $dir/root
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs sys/kernel/security # AppArmor, as Debian's kernel has it
mkdir sys/kernel/security/apparmor
[ ! -e etc/apparmor.d/usr.sbin.mysqld ] || echo '/usr/sbin/mysqld (enforce)' >sys/kernel/security/apparmor/profiles # MariaDB's profile is empty
printf '#!/bin/sh\nexec test "$*" = "-r /etc/apparmor.d/usr.sbin.mysqld"\n' >usr/local/sbin/apparmor_parser
chmod 755 usr/local/sbin/apparmor_parser
mount --rbind /dev dev
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs tmpfs tmp
hostname $name
echo $name >etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' $name >etc/hosts
rm -f etc/resolv.conf var/lib/mysql/auto.cnf # each installation makes one of its own
ip link set lo up
pivot_root . mnt # this machine's files are out of reach before anybody enters
exec chroot . /bin/bash -c 'umount -l /mnt && echo up && while read -r; do :; done' # it reaps, and ends with the test
`

// network is the switch: the hosts have the addresses that the pages use, and reach nothing else.
type network struct {
	*testing.T
	dir     string
	sw      int // process in the switch's namespace
	hosts   []*host
	mariaDB bool // the hosts have MariaDB's package, and not MySQL's
}

type host struct {
	*network
	name string
	pid  int
}

func (n *network) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// hold starts a process that lives as long as the test, in namespaces of its own, and gives its pid.
func (n *network) hold(flags uintptr, script string, args ...string) int {
	n.Helper()
	cmd := exec.Command("bash", append([]string{"-c", script, "bash"}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: flags, Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	n.must(err)
	out, err := cmd.StdoutPipe()
	n.must(err)
	var said bytes.Buffer
	cmd.Stderr = &said
	n.must(cmd.Start())
	n.Cleanup(func() { _ = in.Close(); _ = cmd.Process.Kill(); _ = cmd.Wait() })
	if _, err := out.Read(make([]byte, 8)); err != nil {
		_ = cmd.Wait()
		n.Fatalf("%v: %s", err, &said)
	}
	return cmd.Process.Pid
}

func newNetwork(t *testing.T) *network {
	n := &network{T: t, dir: t.TempDir()}
	n.sw = n.hold(syscall.CLONE_NEWNET, "ip link add br0 type bridge && ip link set br0 up && echo up && read -r")
	return n
}

// host starts a host with an address and runs the commands in change on it.
func (n *network) host(root, name, addr, change string) *host {
	n.Helper()
	h := &host{network: n, name: name}
	dir := filepath.Join(n.dir, name)
	n.must(os.Mkdir(dir, 0o755)) //nolint:gosec // a root directory is above it
	h.pid = n.hold(syscall.CLONE_NEWNET|syscall.CLONE_NEWNS|syscall.CLONE_NEWPID|syscall.CLONE_NEWUTS|syscall.CLONE_NEWIPC, boot, root, dir, name)
	plug := exec.Command("nsenter", "-t", fmt.Sprint(n.sw), "-n", "bash", "-e", "-c",
		`ip link add "$1" type veth peer name eth0 netns "$2"; ip link set "$1" master br0 up`, "bash", name, fmt.Sprint(h.pid))
	if out, err := plug.CombinedOutput(); err != nil {
		n.Fatalf("%v: %s", err, out)
	}
	n.must(os.WriteFile(filepath.Join(dir, "root-systemctl"), []byte(systemctl), 0o755)) //nolint:gosec // a program
	h.copyIn(filepath.Join(dir, "root-systemctl"), "/usr/local/sbin/systemctl")
	h.run("ip addr add " + addr + "/24 dev eth0 && ip link set eth0 up; " + change)
	h.run("systemctl default")
	n.hosts = append(n.hosts, h)
	return h
}

// copyIn copies a file of this machine, or of another host, to the host.
func (h *host) copyIn(from, to string) {
	h.Helper()
	text, err := os.ReadFile(from)
	h.must(err)
	cmd := h.command("cat >"+to+" && chmod 755 "+to, patience)
	cmd.Stdin = bytes.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		h.Fatalf("%s: copy to %s: %v: %s", h.name, to, err, out)
	}
}

// command returns a command that runs as root on the host.
func (h *host) command(text string, bound time.Duration) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	h.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "nsenter", "-t", fmt.Sprint(h.pid), "-a", "-r", "-w", "--",
		"/usr/bin/env", "-i", "HOME=/root", "USER=root", "TERM=dumb", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "/bin/bash", "-c", text)
	cmd.WaitDelay = time.Second
	return cmd
}

func (h *host) try(text string) (string, error) {
	out, err := h.command(text, patience).CombinedOutput()
	if err == exec.ErrWaitDelay { //nolint:errorlint // it is returned as it is: what was started in the background keeps the pipe
		err = nil
	}
	return string(out), err
}

// run runs commands that must succeed.
func (h *host) run(text string) string {
	h.Helper()
	began := time.Now()
	out, err := h.try(text)
	h.Logf("%s (%s)# %s\n%s", h.name, time.Since(began).Round(100*time.Millisecond), strings.TrimSpace(text), out)
	if err != nil {
		h.Fatalf("%s: %v", h.name, err)
	}
	return out
}
