# Type `make` for the targets.

SHELL := /bin/bash
export HA_DEPS_DIR ?= $(CURDIR)/.deps
# The mysqld that tests start: one of your own, or the one `make deps` gets.
export HA_MYSQLD ?= $(abspath $(HA_DEPS_DIR)/mysql/bin/mysqld)

FUZZTIME ?= 20s

.DEFAULT_GOAL := help
.PHONY: help deps-tests takeover deps deps-mariadb deps-mysql build packages packages-test check fmt test install-test test-mysql upgrade-mysql race fuzz sim sim-mutants demo bench-failover bench-shutdown bench-switchover bench-vip e2e faults copies-all join bench-rebuild bench-idle bench-size bench-checks bench-writes bench-peers bench-fifty bench-overhead lab tutorial lab-fast lab-all chaos stress worlds clean

help: ## print this
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

deps: ## get what is missing: MySQL (into .deps), tools, Go modules
	@scripts/deps.sh

deps-tests: deps
	@scripts/deps.sh tests

deps-mariadb: ## get MariaDB and mariadb-backup too (into .deps), for the tests of that engine
	@scripts/deps.sh mariadb

MYSQL ?= 8.4
deps-mysql: ## get MySQL of the series MYSQL (8.4, or 8.0) too, from conda-forge (into .deps)
	@scripts/deps.sh mysql $(MYSQL)

build: deps ## build ./ha, one static binary
	@scripts/build.sh ha

packages: ## write a .deb, a .rpm and a tarball into artifacts/packages; the git tag is their version
	@scripts/packages.sh

packages-test: deps ## install, upgrade and remove the packages under systemd, beside clients that write (root; downloads 150 MB)
	@lab/packages/root.sh $(abspath $(HA_DEPS_DIR))/packages/root
	go test ./lab/packages -count=1 -v -timeout 30m -args -root $(abspath $(HA_DEPS_DIR))/packages/root

check: deps ## gofmt, go vet, golangci-lint
	@scripts/test.sh check pages

fmt: deps ## format all Go files, imports in their groups
	go tool -modfile=tools/go.mod golangci-lint fmt ./...

test: deps-tests ## the tests: check, the simulator, the race detector, real MySQL servers (with a sixth of make e2e), chaos
	@scripts/test.sh --background check,virtual,virtual_race race pure real chaos

test-mysql: deps deps-mysql ## the tests on real servers, on MySQL of the series MYSQL (8.4, or 8.0)
	@HA_MYSQLD=$(abspath $(HA_DEPS_DIR))/mysql-$(MYSQL)/bin/mysqld scripts/test.sh real

upgrade-mysql: deps ## upgrade a cluster from MySQL 8.0 to 8.4 under load (both from make deps-mysql)
	go test ./lab/series -count=1 -v -timeout 20m -run TestUpgradeMySQL -args -all

install-test: deps ## install ha on three fresh hosts with Debian's package of MySQL, as the pages say (root; downloads 350 MB)
	@scripts/deps.sh debian
	go test ./lab/install -count=1 -v -timeout 30m -args -root $(abspath $(HA_DEPS_DIR))/debian/root

race: deps ## the race detector over the packages that need no mysqld
	@scripts/test.sh race virtual_race

fuzz: deps ## each fuzz target for FUZZTIME (20s)
	@scripts/fuzz.sh $(FUZZTIME)

SEED ?= 1
RUNS ?= 10000
sim: ## RUNS (10000) random runs of the decision core from SEED (1) on
	go test ./raftfsm/sim -count=1 -timeout 24h -run 'TestSim$$' -args -sim.from=$(SEED) -sim.runs=$(RUNS)

MUTANT_RUNS ?= 20000
sim-mutants: ## see that the simulator catches each rule switched off, within MUTANT_RUNS (20000) runs
	go test ./raftfsm/sim -count=1 -timeout 24h -v -run 'TestMutants$$' -args -mutants=$(MUTANT_RUNS)

demo: build ## a cluster on this machine that loses its primary before your eyes
	@scripts/demo.sh

LOG ?= 0
bench-failover: deps ## how long clients wait when the primary dies, with LOG (0) MB in its binary log; MEMORY=4, CLIENTS=10000: when its mysqld has as many GB of memory or idle clients, beside a usual one; AGAINST=PATH: beside another build of ha
	go run ./bench/failover -log $(LOG) -against '$(AGAINST)' $(if $(MEMORY)$(CLIENTS),-memory $(or $(MEMORY),0) -clients $(or $(CLIENTS),0) -rounds 5)

bench-shutdown: deps ## how long clients wait when somebody shuts the primary's mysqld down, beside its crash; then all servers at once
	go run ./bench/failover -stop 20 -stop-all 10

bench-switchover: deps ## how long clients wait when the primary is switched over, beside a script
	go run ./bench/switchover

bench-vip: deps ## how long clients of the virtual IP wait, from hosts of their own; EVENT=killed, switchover or power: at that one only (root)
	go run ./bench/outage -only '$(EVENT)'

e2e: deps-tests ## the whole product on real servers, killed and misused (40 minutes); make test plays a sixth, another one each day
	go test ./lab/e2e -count=1 -v -timeout 2h

ROUNDS ?= 10
faults: deps ## every fault that one host can show and a death between any two steps, ROUNDS (10) times; WITNESS=1 and AGENTS=1 as for lab-all
	HA_FAULTS=all HA_LAYOUT=$(if $(WITNESS),witness)$(if $(AGENTS),agents) go test ./lab/e2e -count=$(ROUNDS) -v -timeout 8h -run '^Test(Faults|Death|PrimaryKilled|AgentsKilled|AllKilled|AllDie|TwoDeaths|OldPrimary|Ackers|HostStopped|SwitchoverBlocked|ThereAndBack|Witness)'

takeover: deps ## docs/TAKEOVER.md carried out with DATA (300) MB on three servers, under load
	go test ./lab/takeover -count=1 -v -args -data=$(or $(DATA),300)

copies-all: deps ## every fault in the middle of a copy, at 10, 50 and 90 %, and restores (those of networks and disks: root)
	HA_COPIES=all go test ./lab/e2e -count=1 -v -timeout 1h -run 'TestCopy|TestRestore|TestBackupInterrupted'
	go test ./lab -count=1 -v -timeout 1h -run '^TestCopies$$' -args -all

SIZE ?= 5
THROTTLE ?= 40MB
bench-rebuild: deps ## ha rebuild of SIZE (5) GB beside a script with CLONE, and what clients notice of one, and of a backup, at THROTTLE (40MB)
	go run ./bench/rebuild -size $(SIZE) -throttle $(THROTTLE)

join: deps ## empty hosts join a cluster with SIZE (5) GB under load: how long until they acknowledge
	HA_JOIN_GB=$(SIZE) go test ./lab/e2e -count=1 -v -timeout 1h -run 'TestEmptyHostsJoin'

bench-idle: deps ## what an idle cluster costs
	go run ./bench/idle

TABLES ?= 10000
bench-size: deps ## one server with 100 and 10,000 connections, and with 1,000 and TABLES (10000) tablespaces: looking, ending clients, starting, copying (4 minutes; 40000: -prepare 10m)
	go run ./bench/size -tables $(TABLES)

lab: deps ## hosts, network and virtual IP on this machine, to break by hand (root); until Ctrl-C
	go run ./lab/up

tutorial: deps ## the four hosts of docs/TUTORIAL.md on this machine (root); until Ctrl-C
	go run ./lab/tutorial

bench-writes: deps ## acknowledged writes of 1, 16 and 64 clients by semi-sync, with a compressed binary log and by the agents, also where a sync takes 1 ms (needs cc)
	go run ./bench/writes

ORCHESTRATOR ?=
XENON ?=
MYSYNC ?=
ZOOKEEPER ?= /usr/share/zookeeper/bin/zkServer.sh
bench-peers: deps ## ha, MySQL's Group Replication and a script, struck in the same ways in one run (15 minutes); Orchestrator, Xenon and mysync (with ZOOKEEPER's zkServer.sh) too, if these name their programs
	go run ./bench/peers -orchestrator '$(ORCHESTRATOR)' -xenon '$(XENON)' -mysync '$(MYSYNC)' -zookeeper '$(ZOOKEEPER)'

bench-overhead: deps ## what the agents cost 16 clients that write, beside the same servers without them
	go run ./bench/overhead

NODES ?= 50
bench-fifty: ## what the coordinator of NODES (50) agents costs, and how soon it decides; their servers are fakes
	go test ./agent -count=1 -v -timeout 30m -run '^TestFifty$$' -args -nodes=$(NODES)

bench-checks: deps ## what thousands of health checks a second cost the agent that answers them
	go run ./bench/checks

lab-fast: deps ## a few faults of hosts and networks (root); part of make test
	go test ./lab -count=1 -v -timeout 15m

FAULT ?= .
lab-all: deps ## every fault of hosts, networks, disks and replication, or those that match FAULT (root); writes docs/FAULTS.md. WITNESS=1: on 2 data hosts and a witness that keeps the log; AGENTS=1: agents acknowledge
	go test ./lab -count=1 -v -timeout 3h -run '^Test(NothingStays|Process|Network|Disk|Replication|Copies)$$/($(FAULT))' -args -all $(if $(AGENTS),-agents) $(if $(WITNESS),-witness) $(if $(WITNESS)$(AGENTS),,-table $(CURDIR)/docs/FAULTS.md)

MINUTES ?= 30
chaos: deps ## MINUTES (30) of faults by chance from SEED (1), on 3 and 5 hosts, on 2 with a witness of either kind, and where agents acknowledge, with large transactions and long statements (root); LAYOUT: those whose name contains it; AGENTS=1: agents acknowledge in all; writes artifacts/chaos-SEED.md
	go run ./lab/chaos -heavy -minutes $(MINUTES) -seed $(SEED) -layout '$(LAYOUT)' $(if $(AGENTS),-agents) -report artifacts/chaos-$(SEED).md

stress: deps ## MINUTES (30) of busy processors, lost packets and stopped agents: nothing is failed over (root)
	go test ./lab -count=1 -v -timeout 3h -run '^TestStress$$' -args -stress $(MINUTES)m

SETTING ?=
worlds: deps ## settings as companies have them (those that contain SETTING) by all that happens to a cluster; SEED (1) says in which order; AGENTS=1: agents acknowledge
	go test ./lab/worlds -count=1 -v -timeout 3h -run '^Test(Worlds|GuardGone)$$' -args -all -seed $(SEED) -setting '$(SETTING)' $(if $(AGENTS),-agents)

clean: ## remove what was built, but not .deps
	rm -rf ha artifacts
	find . -path ./.deps -prune -o \( -name '*.test' -o -name '*.prof' \) -type f -exec rm -f {} +
