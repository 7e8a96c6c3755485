# Run `make` to list the targets.

SHELL := /bin/bash
export HA_DEPS_DIR ?= $(CURDIR)/.deps

# FLAVOR is mysql or mariadb. MARIADB is 10.11 or 11.8, and implies FLAVOR=mariadb.
FLAVOR ?= $(if $(MARIADB),mariadb)
on_mariadb := $(filter mariadb,$(FLAVOR))
mysqld := $(abspath $(HA_DEPS_DIR))/mysql/bin/mysqld
mariadbd := $(abspath $(HA_DEPS_DIR))/mariadb$(addprefix -,$(filter-out 10.11,$(MARIADB)))/bin/mariadbd

# HA_MYSQLD is the server that the tests start. Without a FLAVOR it is your own, or else MySQL.
ifeq ($(FLAVOR),)
export HA_MYSQLD ?= $(mysqld)
else ifeq ($(FLAVOR),mysql)
export HA_MYSQLD := $(mysqld)
else ifeq ($(FLAVOR),mariadb)
export HA_MYSQLD := $(mariadbd)
else
$(error unknown FLAVOR "$(FLAVOR)": use FLAVOR=mysql or FLAVOR=mariadb)
endif

.DEFAULT_GOAL := help
# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile)

help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z0-9-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@printf '\nAdd FLAVOR=mariadb to use MariaDB 10.11 instead of MySQL, or MARIADB=11.8 for that series.\n'

##@ Everyday work

build: ## build ./ha, a static binary; needs only Go
	@scripts/build.sh ha

quick: ## run the tests that need no server (2 minutes)
	@scripts/test.sh --background virtual_quick short

test: deps-tests ## run the linters and the tests, on real servers too (about 20 minutes)
	@scripts/test.sh --background virtual,check unit real smoke

test-all: deps-tests deps-older deps-mariadb build-macos ## also run the race detector, all end-to-end tests and chaos (2 hours or more)
	@scripts/test.sh --background virtual_all,check,virtual_race unit real slow race_all lab older mariadb e2e worlds chaos

check: deps ## run gofmt, go vet and golangci-lint, and check the generated pages
	@scripts/test.sh check pages

fmt: ## format the Go files and group their imports
	go tool -modfile=scripts/tools/go.mod golangci-lint fmt ./...

demo: deps build ## start a local cluster, and watch a switchover and a failover
	@scripts/demo.sh

clean: ## remove the build output, but keep .deps
	rm -rf ha artifacts
	find . -path ./.deps -prune -o \( -name '*.test' -o -name '*.prof' \) -type f -exec rm -f {} +

##@ Dependencies (other targets install what they need)

deps: $(if $(on_mariadb),deps-mariadb) ## install the server (into .deps), system tools and Go modules
	@scripts/deps.sh

deps-tests: deps ## install HAProxy, Prometheus, Chromium and SeaweedFS
	@scripts/deps.sh tests

MYSQL ?= 8.4
deps-mysql: ## install MySQL 8.4 from conda-forge, or 8.0 with MYSQL=8.0
	@scripts/deps.sh mysql $(MYSQL)

deps-older: ## install both 8.0 and 8.4, if conda-forge is available
	@for series in 8.0 8.4; do scripts/deps.sh mysql $$series || echo "MySQL $$series will not be tested"; done

deps-mariadb: ## install MariaDB 10.11 and mariadb-backup, or 11.8 with MARIADB=11.8
	@scripts/deps.sh mariadb $(MARIADB)

##@ More tests

test-ci: deps ## run what CI adds to make test: 8.0, 8.4, MariaDB, some end-to-end tests, race detector
	@scripts/test.sh --background bubble_race clusters older mariadb race

race: deps ## run the tests that need no server with the race detector
	@scripts/test.sh race_all virtual_race

e2e: deps-tests ## run all end-to-end tests (about 2 hours)
	go test ./lab/e2e -count=1 -v -timeout 4h

test-mysql: deps deps-mysql ## run the tests on real servers with MySQL 8.4, or MYSQL=8.0
	@HA_MYSQLD=$(abspath $(HA_DEPS_DIR))/mysql-$(MYSQL)/bin/mysqld scripts/test.sh real smoke clusters lab worlds

test-mariadb: ## run all tests on real servers with MariaDB 10.11, or MARIADB=11.8
	@$(MAKE) --no-print-directory deps-tests FLAVOR=mariadb
	@HA_MYSQLD=$(mariadbd) scripts/test.sh real lab e2e worlds chaos

upgrade-mysql: deps ## upgrade a cluster from MySQL 8.0 to 8.4 under load (after make deps-older)
	go test ./lab/series -count=1 -v -timeout 20m -run TestUpgradeMySQL -args -all

rolling: deps deps-older ## change a setting, and upgrade from 8.0 to 8.4, by rolling restarts under load
	HA_ROLLING=1 go test ./lab/e2e -count=1 -v -timeout 40m -run '^TestRolling'

takeover: deps ## take over three running servers with DATA=300 MB, under load
	go test ./lab/takeover -count=1 -v -args -data=$(or $(DATA),300)

router-drivers: deps ## run go-sql-driver's tests, mysql2 and mysqli directly and through ha router
	@scripts/deps.sh clients
	go run ./lab/drivers

xenon-test: deps ## migrate from the Xenon binary XENON=PATH (root; after make deps-older)
	HA_XENON='$(XENON)' go test ./lab/tutorial -count=1 -v -timeout 30m -run '^TestLeaveXenon$$'

SIZE ?= 5
join: deps ## add empty hosts to a cluster with SIZE=5 GB, under load
	HA_JOIN_GB=$(SIZE) go test ./lab/e2e -count=1 -v -timeout 1h -run 'TestEmptyHostsJoin'

# SETTING selects the settings that contain this text. SEED sets the order of events.
SETTING ?=
worlds: deps ## test many server settings; options: SETTING, SEED, AGENTS
	go test ./lab/worlds -count=1 -v -timeout 3h -run '^Test(ServerKnowsTheSettings|Worlds|GuardGone)$$' -args -all -seed $(SEED) -setting '$(SETTING)' $(if $(AGENTS),-agents)

FUZZTIME ?= 20s
fuzz: deps ## run each fuzz target for FUZZTIME=20s
	@scripts/fuzz.sh $(FUZZTIME)

SEED ?= 1
RUNS ?= 10000
sim: ## simulate RUNS=10000 random histories, starting at SEED=1
	go test ./raftfsm/sim -count=1 -timeout 24h -v -run 'TestSim$$' -args -sim.from=$(SEED) -sim.runs=$(RUNS)

MUTANT_RUNS ?= 20000
sim-mutants: ## check that the simulator catches each disabled rule in MUTANT_RUNS=20000
	go test ./raftfsm/sim -count=1 -timeout 24h -v -run 'TestMutants$$' -args -mutants=$(MUTANT_RUNS)

##@ Fault injection (AGENTS=1: agents acknowledge commits; WITNESS=1: two data hosts and a witness)

ROUNDS ?= 10
faults: deps ## inject every process fault ROUNDS=10 times; options: WITNESS, AGENTS
	HA_FAULTS=all HA_LAYOUT=$(if $(WITNESS),witness)$(if $(AGENTS),agents) go test ./lab/e2e -count=$(ROUNDS) -v -timeout 8h -run '^Test(Faults|Death|PrimaryKilled|AgentsKilled|AllKilled|AllDie|TwoDeaths|OldPrimary|Ackers|HostStopped|SwitchoverBlocked|ThereAndBack|Witness)'

copies-all: deps ## interrupt rebuilds, backups and restores in every way (partly root)
	HA_COPIES=all go test ./lab/e2e -count=1 -v -timeout 1h -run 'TestCopy|TestRestore|TestBackupInterrupted'
	go test ./lab -count=1 -v -timeout 1h -run '^TestCopies$$' -args -all

backup-guide: deps-tests deps-mysql ## run the backup guides and kill -9 backups, on MySQL 8.4 and S3
	HA_MYSQLD=$(abspath $(HA_DEPS_DIR))/mysql-$(MYSQL)/bin/mysqld go test ./lab/e2e -count=1 -v -timeout 1h -run '^Test(BackupGuide|PackedBackupKilled)$$'

lab-fast: deps ## inject a few host and network faults (root)
	go test ./lab -count=1 -v -timeout 15m

zones: deps ## lose each zone of a 2+2+1 and a 1+1+1 layout (root)
	go test ./lab -count=1 -v -timeout 1h -run '^TestZone' -args -all

# FAULT is a regular expression that selects faults by name.
FAULT ?= .
lab-all: deps ## inject every lab fault and update its table (root); options: FAULT, WITNESS, AGENTS
	go test ./lab -count=1 -v -timeout 3h -run '^Test(NothingStays|Process|Network|Disk|Replication|Copies)$$/($(FAULT))' -args -all $(if $(AGENTS),-agents) $(if $(WITNESS),-witness) $(if $(WITNESS)$(AGENTS)$(on_mariadb),,-table $(CURDIR)/docs/design/faults.md)

# LAYOUT selects the cluster layouts whose name contains this text. The report goes to artifacts/.
MINUTES ?= 30
chaos: deps ## inject random faults for MINUTES=30 (root); options: SEED, LAYOUT, AGENTS
	go run ./lab/chaos -heavy -minutes $(MINUTES) -seed $(SEED) -layout '$(LAYOUT)' $(if $(AGENTS),-agents) -report artifacts/chaos-$(SEED).md

pairs: deps-tests deps-older deps-mariadb ## use two features at once, and lose a host in between (partly root)
	HA_PAIRS=1 go test ./lab/e2e -count=1 -v -timeout 2h -run '^TestPair'
	HA_PAIRS=1 go test ./lab/takeover -count=1 -v -timeout 30m -run '^TestPair'
	@scripts/deps.sh container
	HA_PAIRS=1 go test ./lab/container -count=1 -v -timeout 30m -run '^TestPair' -args -server $(or $(FLAVOR),mysql)

SOAK ?= 1h
soak: deps ## check that SOAK=1h of switchovers, backups and routed sessions leak nothing
	go test ./lab/e2e -count=1 -v -timeout 24h -run '^TestSoak$$' -args -soak $(SOAK)

stress: deps ## check that MINUTES=30 of overload cause no failover (root)
	go test ./lab -count=1 -v -timeout 3h -run '^TestStress$$' -args -stress $(MINUTES)m

##@ Clusters to try by hand (root; stop them with Ctrl-C)

lab: deps ## start hosts, a network and a virtual IP on this machine
	go run ./lab/up

tutorial: deps ## start the tutorial's four hosts on this machine
	go run ./lab/tutorial

##@ Packaging

build-macos: ## build the client for macOS as artifacts/ha-darwin-arm64; option: GOARCH=amd64
	@GOOS=darwin GOARCH=$(or $(GOARCH),arm64) scripts/build.sh artifacts/ha-darwin-$(or $(GOARCH),arm64)

packages: ## write a .deb, a .rpm and a tarball to artifacts/packages
	@scripts/packages.sh

packages-test: deps ## install, upgrade and remove the packages under load (root; downloads 150 MB)
	@lab/packages/root.sh $(abspath $(HA_DEPS_DIR))/packages/root
	go test ./lab/packages -count=1 -v -timeout 30m -args -root $(abspath $(HA_DEPS_DIR))/packages/root

install-test: deps ## follow the installation guide on three fresh hosts (root; downloads 350 MB); option: FLAVOR
	@scripts/deps.sh debian $(FLAVOR)
	go test ./lab/install -count=1 -v -timeout 30m -args -root $(abspath $(HA_DEPS_DIR))/debian$(if $(filter mariadb,$(FLAVOR)),-mariadb)/root

container-test: deps ## follow the container guide in Podman, on MySQL 8.4 (root; downloads 350 MB); option: FLAVOR
	@scripts/deps.sh container
	go test ./lab/container -count=1 -v -timeout 30m -args -server $(or $(FLAVOR),mysql)

##@ Benchmarks

# LOG is the size of the binary log in MB. MEMORY (in GB) and CLIENTS (idle connections) compare a
# large mysqld with a normal one. AGAINST is the path of another build of ha to compare with.
# HOSTS is how often the primary's whole host is lost as well.
LOG ?= 0
HOSTS ?= $(if $(on_mariadb),5,0)
bench-failover: deps ## client outage when the primary dies; options: LOG, HOSTS, MEMORY, CLIENTS, AGAINST
	go run ./lab/bench/failover -log $(LOG) -hosts $(HOSTS) -against '$(AGAINST)' $(if $(MEMORY)$(CLIENTS),-memory $(or $(MEMORY),0) -clients $(or $(CLIENTS),0) -rounds 5)

bench-shutdown: deps ## client outage when the primary's mysqld is shut down
	go run ./lab/bench/failover -stop 20 -stop-all 10

bench-switchover: deps ## client outage in a switchover, compared with a script
	go run ./lab/bench/switchover

SWITCHOVERS ?= 100
CRASHES ?= 5
PERIOD ?= 400ms
bench-clients: deps ## errors of six client stacks behind ha router and HAProxy; options: SWITCHOVERS, CRASHES, PERIOD
	@scripts/deps.sh clients
	go run ./lab/bench/clients -switchovers $(SWITCHOVERS) -crashes $(CRASHES) -period $(PERIOD)

SESSIONS ?= 10000
bench-router: deps ## ha router's throughput, and SESSIONS=10000 idle sessions; option: CASES=throughput or idle
	@scripts/deps.sh bench-router
	go run ./lab/bench/router -sessions $(SESSIONS) $(CASES)

bench-vip: deps ## outage at the virtual IP (root); option: EVENT=killed, switchover or power
	go run ./lab/bench/outage -only '$(EVENT)'

THROTTLE ?= 40MB
bench-rebuild: deps ## rebuild and backup of SIZE=5 GB at THROTTLE=40MB, compared with CLONE
	go run ./lab/bench/rebuild -size $(SIZE) -throttle $(THROTTLE)

# KEEP is a directory that keeps the loaded data for later runs.
bench-backup: deps ## backups of SIZE=5 GB, compared with tar, zstd, age and restic; options: CASES, KEEP
	@scripts/deps.sh bench-backup
	@status=0; for name in $(or $(CASES),compare files large); do go run ./lab/bench/backup -case $$name -size $(SIZE) -keep '$(KEEP)' || status=1; done; exit $$status

bench-writes: deps ## write throughput in each acknowledgement mode (needs cc)
	go run ./lab/bench/writes

bench-overhead: deps ## write throughput with and without the agents
	go run ./lab/bench/overhead

bench-idle: deps ## resource use of an idle cluster
	go run ./lab/bench/idle

bench-checks: deps ## cost of thousands of health checks per second
	go run ./lab/bench/checks

# For 40,000 tablespaces, run lab/bench/size directly with -prepare 10m.
TABLES ?= 10000
bench-size: deps ## one server with 10,000 connections or TABLES=10000 tablespaces (4 minutes)
	go run ./lab/bench/size -tables $(TABLES)

NODES ?= 50
bench-fifty: ## the coordinator's cost and speed with NODES=50 agents on fake servers
	go test ./agent -count=1 -v -timeout 30m -run '^TestFifty$$' -args -nodes=$(NODES)

# Set these to the paths of the programs to include them. mysync also needs ZooKeeper.
ORCHESTRATOR ?=
XENON ?=
MYSYNC ?=
ZOOKEEPER ?= /usr/share/zookeeper/bin/zkServer.sh
bench-peers: deps ## ha, Group Replication and other tools under the same faults (15 minutes)
	go run ./lab/bench/peers -orchestrator '$(ORCHESTRATOR)' -xenon '$(XENON)' -mysync '$(MYSYNC)' -zookeeper '$(ZOOKEEPER)'
