package container

import (
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/fsutil"
)

// capabilities is a set of Linux capabilities.
type capabilities uint64

const (
	// capsOtherUser are CAP_CHOWN, CAP_DAC_OVERRIDE, CAP_FOWNER, CAP_KILL, CAP_SETGID and CAP_SETUID.
	capsOtherUser capabilities = 1<<0 | 1<<1 | 1<<3 | 1<<5 | 1<<6 | 1<<7
	capNetAdmin   capabilities = 1 << 12
	capSysPtrace  capabilities = 1 << 19
)

func (c capabilities) has(all capabilities) bool { return c&all == all }

func effectiveCapabilities() capabilities {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "\nCapEff:\t")
	text, _, _ := strings.Cut(rest, "\n")
	bits, _ := strconv.ParseUint(text, 16, 64)
	return capabilities(bits)
}

// Prepare checks that the agent can work with the container's user and mounts, and logs what it cannot do there.
func (m Mode) Prepare(c *config.Config, log *slog.Logger) error {
	log.Info("running as the main process of a container: SIGTERM also stops mysqld", "uid", os.Geteuid(), "grace_period", m.Grace)
	if err := checkWritable(c.DataDir, c.RuntimeDir); err != nil || c.Witness {
		return err
	}
	db, caps := &c.MySQL, effectiveCapabilities()
	if err := checkVolume(db.DataDir); err != nil {
		return err
	}
	if db.User != "" && db.User != "root" && !caps.has(capsOtherUser) {
		if !db.UserFound || fsutil.MayExist(db.DataDir) {
			return coded.Usage("root lacks the capabilities to run mysqld as %s in this container", db.User).
				WithHint("Run the container with --user %s.", db.User)
		}
		db.User = "root"
	}
	if !caps.has(capNetAdmin) {
		log.Info("without CAP_NET_ADMIN, there are no virtual IPs, and connections to a crashed mysqld stay open until it has exited")
	}
	if !caps.has(capSysPtrace) {
		log.Info("without CAP_SYS_PTRACE, the sessions of a former primary may have to be closed one by one, which is slow for thousands")
	}
	return checkWritable(db.DataDir, filepath.Dir(db.Socket), filepath.Dir(db.PidFile), filepath.Dir(db.LogFile), os.TempDir())
}

// checkWritable fails unless each directory can be written or created.
func checkWritable(dirs ...string) error {
	for _, dir := range dirs {
		for !fsutil.Exists(dir) && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
		}
		if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
			return coded.Usage("user %d cannot write to %s: %w", os.Geteuid(), dir, err).
				WithHint("Mount a volume there that belongs to this user, or a tmpfs for sockets and temporary files (see docs/guides/containers.md).")
		}
	}
	return nil
}

// checkVolume refuses a volume that a plain server image has filled. An empty server would start next to its data.
func checkVolume(dataDir string) error {
	if volume := filepath.Dir(dataDir); fsutil.Exists(filepath.Join(volume, "ibdata1")) {
		return coded.Refused(coded.CodeNotEmpty, "%s holds the data of a server, but mysql.data_dir is %s", volume, dataDir).
			WithHint("Use an empty volume, or see \"Existing data\" in docs/guides/containers.md.")
	}
	return nil
}
