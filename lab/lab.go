// Package lab runs a test cluster on simulated machines and injects realistic faults. Each host
// is a set of namespaces (network, mount, PID, UTS) with its own disks, the real ha and a real
// mysqld. A bridge connects the hosts and the clients. Start with [Up] in lab.go; faults_test.go runs the
// faults. Package hosts provides the namespaces and the network.
//
// Everything is freed when the creating process exits, for whatever reason. A host's init process
// exits when its control socket closes, which kills the host. Namespaces, mounts and the
// in-memory disks exist only while a process holds them open.
package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/wire"
	"ha/lab/hosts"
	"ha/lab/mycnf"
	"ha/lab/stage"
	"ha/mysqlctl/flavor"
	"ha/raftfsm"
)

// Options describe the lab that [Up] creates.
type Options struct {
	Hosts     int    // with a mysqld
	Witnesses int    // without
	KeepLog   bool   // the witnesses keep the binary log and acknowledge it
	ByMysqld  bool   // mysqld acknowledges instead of the agent
	Clients   int    // on the network
	Dir       string // for logs and the binary; not removed
	Mysqld    string
	// Zones has the zone of each host, or is empty.
	Zones []string
	// Policy has name=value settings for the cluster.
	Policy []string
	// Faulty runs lab/faulty as the agent. See [Lab.FaultFile].
	Faulty bool
	// Names makes the hosts advertise names and listen on all addresses. See [Lab.DNS].
	Names bool
	// MysqldOptions are added to each mysqld's options.
	MysqldOptions []string
	// Config is added to each agent's configuration.
	Config string
	// Progress receives progress messages. It may be nil.
	Progress func(string)
}

// Lab is a running test cluster. Hosts are n1, n2, …, witnesses w1, …, clients c1, ….
type Lab struct {
	Dir     string
	Binary  string
	Flavor  flavor.Flavor
	Hosts   []*Host
	Clients []*Client
	Routers []*Router // see [Lab.AddRouter]
	DNS     *DNS      // nil without [Options.Names]

	byMysqld bool // the policy has acks_by=mysqld
	oneAck   bool // the policy has acks=1

	number     int64
	net        *hosts.Network
	segments   int               // bridges that Split has added
	zoneRelays map[string]*relay // see [Lab.DelayZones]
	secret     string
	api        *api.Client
}

var labs atomic.Int64

// template caches a disk with an initialized data directory, which takes 4 s to create.
var template struct {
	sync.Mutex
	image *os.File
}

// Missing returns why this machine cannot run a lab, or "" if it can.
func Missing() string {
	if m := hosts.Missing(); m != "" {
		return m
	}
	for _, tool := range []string{"mkfs.ext4", "iptables-restore"} {
		if _, err := exec.LookPath(tool); err != nil {
			return "there is no " + tool
		}
	}
	for _, path := range []string{"/dev/loop-control", "/dev/net/tun", disksAt} {
		if _, err := os.Stat(path); err != nil {
			return err.Error()
		}
	}
	return ""
}

// Up builds ha, starts a lab and waits until it is healthy.
func Up(ctx context.Context, o Options) (*Lab, error) {
	if m := Missing(); m != "" {
		return nil, errors.New(m)
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	l := &Lab{Dir: o.Dir, Binary: filepath.Join(o.Dir, "ha"), number: labs.Add(1), secret: wire.NewSecret()}
	err := l.up(ctx, o)
	if err != nil {
		l.Down()
	}
	return l, err
}

func (l *Lab) up(ctx context.Context, o Options) (err error) {
	l.byMysqld = o.ByMysqld
	l.Flavor, err = sandbox.FlavorOf(ctx, o.Mysqld)
	if err != nil {
		return err
	}
	o.Progress("building ha")
	if err := os.MkdirAll(l.Dir, 0o700); err != nil {
		return err
	}
	programs := []string{"ha"}
	if o.Faulty {
		programs = append(programs, "ha/lab/faulty")
	}
	if err := stage.Build(ctx, l.Dir+"/", programs...); err != nil {
		return err
	}
	l.net, err = hosts.NewNetwork()
	if err != nil {
		return err
	}
	if o.Names {
		l.DNS = new(DNS)
		if err := l.DNS.start(l.net); err != nil {
			return err
		}
	}
	o.Progress("initialising a data directory")
	for i := range o.Hosts + o.Witnesses {
		if err := l.addHost(ctx, o, i); err != nil {
			return err
		}
	}
	for i := range o.Clients {
		machine, err := l.net.Connect(fmt.Sprintf("c%d", i+1), fmt.Sprintf("%s%d", network, 201+i))
		if err != nil {
			return err
		}
		l.Clients = append(l.Clients, &Client{machine})
	}
	l.register()
	l.api, err = l.agents(l.Clients[len(l.Clients)-1])
	if err != nil {
		return err
	}
	o.Progress("switching hosts on")
	for _, h := range l.Hosts {
		if err := h.On(); err != nil {
			return err
		}
	}
	st, err := l.AwaitHealthy(ctx, 90*time.Second)
	if err != nil {
		return err
	}
	if err := l.setPolicy(ctx, o); err != nil {
		return err
	}
	l.oneAck = slices.Contains(o.Policy, "acks=1")
	return l.createAccount(ctx, st.Primary)
}

// setPolicy changes the settings in which o differs from a new cluster.
func (l *Lab) setPolicy(ctx context.Context, o Options) error {
	set := slices.Clone(o.Policy)
	if o.ByMysqld {
		set = append(set, "acks_by="+string(raftfsm.AcksByMysqld))
	}
	if len(set) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return l.api.Post(ctx, api.PathPolicy, api.SetPolicy{Set: set}, new(api.Policy))
}

const (
	configFile = disksAt + "/ha.toml"
	secretFile = disksAt + "/secret"
	optionFile = disksAt + "/my.cnf"
)

func (l *Lab) addHost(ctx context.Context, o Options, i int) (err error) {
	h := &Host{lab: l, Name: fmt.Sprintf("n%d", i+1), Addr: fmt.Sprintf("%s%d", network, i+1), Witness: i >= o.Hosts}
	if h.Witness {
		h.Name = fmt.Sprintf("w%d", i-o.Hosts+1)
	}
	if len(o.Zones) > 0 {
		h.Zone = o.Zones[i]
	}
	image := func(what string) string { return fmt.Sprintf("lab-%d-%d-%s-%s", os.Getpid(), l.number, h.Name, what) }
	room := int64(agentDiskSize)
	if !h.Witness || o.KeepLog { // the agent keeps a log
		room = mysqlDiskSize
	}
	disk, err := newImage(ctx, image("agent"), room, "")
	if err != nil {
		return err
	}
	h.images = append(h.images, disk)
	l.Hosts = append(l.Hosts, h)
	h.boot = boot{
		Name: h.Name, Disks: []string{AgentDisk}, Agent: []string{l.Binary, "agent", "--config", configFile},
		Env:   []string{"PATH=" + os.Getenv("PATH"), "HOME=/run", "TMPDIR=/run"},
		Files: map[string]string{configFile: l.config(o, h), secretFile: l.secret + "\n", optionFile: mycnf.Text},
	}
	if o.Names {
		l.DNS.Set(h.Name, h.Addr)
		h.boot.Files[resolvFile] = resolvConf()
	}
	if o.Faulty {
		h.boot.Agent[0] = filepath.Join(l.Dir, "faulty")
		h.boot.Env = append(h.boot.Env, "HA_FAULT_FILE="+l.FaultFile())
	}
	if h.Witness {
		return nil
	}
	template.Lock()
	defer template.Unlock()
	if template.image == nil {
		template.image, err = newMySQLImage(ctx, o.Mysqld, l.Dir)
		if err != nil {
			return err
		}
	}
	if disk, err = copyImage(template.image, image("mysql")); err != nil {
		return err
	}
	h.images = append(h.images, disk)
	h.boot.Disks = append(h.boot.Disks, MySQLDisk)
	return nil
}

func (l *Lab) config(o Options, h *Host) string {
	var b strings.Builder
	listen := h.Addr
	if o.Names {
		listen = "0.0.0.0"
		fmt.Fprintf(&b, "advertise = %q\n", h.Name+Domain)
	}
	fmt.Fprintf(&b, "name = %q\nlisten = %q\nsecret_file = %q\ndata_dir = %q\nruntime_dir = \"/run/ha\"\n", h.Name, listen, secretFile, AgentDisk+"/agent")
	fmt.Fprintf(&b, "zone = %q\n", h.Zone)
	if h.Name != "n1" {
		var seeds []string
		for i := range o.Hosts + o.Witnesses {
			seeds = append(seeds, fmt.Sprintf("%q", fmt.Sprintf("%s%d", network, i+1)))
		}
		if o.Names {
			seeds = []string{`"n1` + Domain + `"`}
		}
		fmt.Fprintf(&b, "join = [%s]\n", strings.Join(seeds, ", "))
	}
	if h.Witness {
		fmt.Fprintf(&b, "witness = true\nacknowledge = %t\n", o.KeepLog)
	} else {
		fmt.Fprintf(&b, "[mysql]\nmysqld = %q\ndata_dir = %q\nuser = \"root\"\ndefaults_file = %q\n", o.Mysqld, MySQLDisk+"/data", optionFile)
		b.WriteString("options = [\"--innodb-buffer-pool-size=64M\", \"--loose-innodb-redo-log-capacity=48M\", \"--max-connections=100\", " +
			"\"--table-open-cache=400\"")
		for _, option := range o.MysqldOptions {
			fmt.Fprintf(&b, ", %q", option)
		}
		b.WriteString("]\n")
		fmt.Fprintf(&b, "[[vip]]\naddress = %q\n[[vip]]\naddress = %q\nrole = \"reader\"\n", VIP, ReaderVIP)
	}
	return b.String() + o.Config
}

// FaultFile returns the file that names the step at which a faulty agent crashes.
func (l *Lab) FaultFile() string { return filepath.Join(l.Dir, "fault") }

// Host finds a host by its name.
func (l *Lab) Host(name string) (*Host, error) {
	for _, h := range l.Hosts {
		if h.Name == name {
			return h, nil
		}
	}
	return nil, fmt.Errorf("the lab has no host %q", name)
}

// createAccount creates the application's account.
func (l *Lab) createAccount(ctx context.Context, primary string) error {
	db, err := l.Root(primary)
	if err != nil {
		return err
	}
	defer db.Close()
	for _, stmt := range []string{
		"CREATE DATABASE " + sandbox.AppSchema,
		"CREATE USER '" + sandbox.AppUser + "'@'%' IDENTIFIED BY '" + sandbox.AppPassword + "'",
		"GRANT ALL ON " + sandbox.AppSchema + ".* TO '" + sandbox.AppUser + "'@'%'",
	} {
		if _, err := db.ExecContext(ctx, stmt); err != nil {
			return fmt.Errorf("%s: %w", stmt, err)
		}
	}
	return nil
}

// Down stops the lab. Logs stay in Dir.
func (l *Lab) Down() {
	for _, r := range l.Routers {
		r.remove()
	}
	for _, h := range l.Hosts {
		h.mu.Lock()
		for _, d := range h.boot.Disks {
			if h.Running() {
				_ = h.Thaw(d)
			}
		}
		h.off()
		h.mu.Unlock()
		for _, image := range h.images {
			image.Close()
		}
	}
	if l.api != nil {
		l.unregister()
		l.api.HTTP.CloseIdleConnections()
	}
	for _, c := range l.Clients {
		c.Close()
	}
	if l.DNS != nil {
		l.DNS.stop()
	}
	if l.net != nil {
		l.closeZoneRelays()
		l.net.Close()
	}
}
