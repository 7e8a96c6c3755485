package hosts

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
)

var (
	//go:embed boot.sh
	bootScript string
	//go:embed systemctl.sh
	systemctlScript string
)

const searchPath = "/usr/local/sbin:/usr/local/bin:/opt/bin:/opt/sbin:/usr/sbin:/usr/bin:/sbin:/bin"

// Config describes a host for [Network.Boot].
type Config struct {
	Name, Addr string
	// Dir is an empty directory for the files that the host writes, and for the file "console" with init's output.
	Dir string
	// Root is the host's root directory, which stays unchanged. If Root is empty, the host shares this machine's files,
	// except for /etc (a copy), /var, /run, /tmp, /usr/local/bin and /usr/local/sbin.
	Root string
	// Mysqld is a server whose installation, the directory above bin, appears as /opt. It is optional.
	Mysqld string
	// Setup is a script that runs in the host's root directory before init. It must use relative paths for the host's
	// files, because absolute ones may still be this machine's. $mysql is this machine's path of /opt.
	Setup string
	// Files maps paths on the host to files of this machine, which are copied there.
	Files map[string]string
	// Cgroup is the control group in which Root's systemd runs. If it is nil, systemctl.sh replaces systemd.
	Cgroup *Cgroup
}

// Boot adds a host with its own files. Its services may still be starting when Boot returns.
func (n *Network) Boot(ctx context.Context, c Config) (*Host, error) {
	console, err := os.Create(filepath.Join(c.Dir, "console"))
	if err != nil {
		return nil, err
	}
	defer console.Close()
	ready, signalReady, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer ready.Close()
	mysql, systemctl := "", systemctlScript
	if c.Mysqld != "" {
		mysql = filepath.Dir(filepath.Dir(c.Mysqld))
	}
	init := exec.Command("bash")
	if c.Cgroup != nil {
		systemctl = ""
		init.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWCGROUP, UseCgroupFD: true, CgroupFD: int(c.Cgroup.Fd())}
	}
	init.Args = append(init.Args, "-c", bootScript, "boot", c.Name, c.Dir, c.Root, mysql, c.Setup, systemctl)
	init.Stdout, init.Stderr, init.ExtraFiles = console, console, []*os.File{signalReady}
	h, err := n.Start(c.Name, c.Addr, init, syscall.SIGKILL)
	signalReady.Close()
	if err == nil {
		if _, err = ready.Read(make([]byte, 1)); err == nil {
			err = h.install(ctx, c)
		}
		if err == nil {
			return h, nil
		}
		h.Stop()
	}
	output, readErr := os.ReadFile(console.Name())
	return nil, errors.Join(fmt.Errorf("boot %s: %w: %s", c.Name, err, output), readErr)
}

func (h *Host) install(ctx context.Context, c Config) error {
	h.files, h.home = filepath.Join(c.Dir, "files"), "/root"
	if c.Root == "" {
		h.home = "/run/home"
	}
	for to, from := range c.Files {
		content, err := os.ReadFile(from)
		if err != nil {
			return err
		}
		info, err := os.Stat(from)
		if err != nil {
			return err
		}
		if err := h.WriteFile(ctx, to, content, info.Mode()); err != nil {
			return err
		}
	}
	return nil
}

// Stored returns where this machine stores a file that a booted host has written to /etc or /var. Unlike [Host.Path],
// it stays valid after the host has stopped.
func (h *Host) Stored(path string) string { return filepath.Join(h.files, path) }

// Login returns a command that runs bash as root on a booted host, in a clean environment.
func (h *Host) Login(ctx context.Context, env ...string) *exec.Cmd {
	return h.Command(ctx, h.bash(env...)...)
}

func (h *Host) bash(env ...string) []string {
	return slices.Concat([]string{"/usr/bin/env", "-i", "HOME=" + h.home, "USER=root", "PATH=" + searchPath}, env, []string{"/bin/bash"})
}

// Shell returns a command that runs a script in a [Host.Login] shell.
func (h *Host) Shell(ctx context.Context, script string) *exec.Cmd {
	// As an argument, the script would make the shell itself match its `pkill -f`.
	return h.Command(ctx, append(h.bash("TERM=dumb", "script="+script), "-c", `export -n script; eval "$script"`)...)
}

// WriteFile writes a file on a booted host, and creates its directory.
func (h *Host) WriteFile(ctx context.Context, path string, content []byte, mode os.FileMode) error {
	cmd := h.Command(ctx, "/usr/bin/install", "-D", "-m", fmt.Sprintf("%o", mode.Perm()), "/dev/stdin", path)
	cmd.Stdin = bytes.NewReader(content)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("write %s on %s: %w: %s", path, h.Name, err, out)
	}
	return nil
}
