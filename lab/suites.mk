# Parts of make release-check to run by themselves, many with options for longer runs. `make suite` lists them, and
# `make suite NAME=x` runs the target x. With MYSQLD_ACKS=1 mysqld acknowledges commits, and with WITNESS=1 a cluster has
# two data hosts and a witness.

e2e: deps-tests ## run the end-to-end tests (about an hour)
	@scripts/test.sh -tier long -server mysql ./lab/e2e

test-mysql: deps-tests ## run the tests on real servers with MySQL 8.4, or MYSQL=8.0
	@HA_MYSQLD=$(mysqld) scripts/test.sh -tier long -server mysql

test-mariadb: ## run all tests on real servers with MariaDB 10.11, or MARIADB=11.8
	@$(MAKE) --no-print-directory deps-tests FLAVOR=mariadb
	@HA_MYSQLD=$(mariadbd) scripts/test.sh -tier long -server mariadb

upgrade-mysql: deps deps-older ## upgrade a cluster from MySQL 8.0 to 8.4 under load
	@scripts/test.sh -suite $@

rolling: deps deps-older ## change a setting, and upgrade from 8.0 to 8.4, by rolling restarts under load
	@scripts/test.sh -suite $@

takeover: deps ## take over three running servers with DATA=300 MB, under load
	go test ./lab/takeover -count=1 -v -args -data=$(or $(DATA),300)

router-drivers: deps ## run go-sql-driver's tests, mysql2 and mysqli directly and through ha router
	@scripts/deps.sh clients
	go run ./lab/drivers

# SERVERS are directories in .deps. $(call server_in,DIRECTORY) is the server there.
server_in = $(deps_dir)/$(1)/bin/$(if $(filter mariadb%,$(1)),mariadbd,mysqld)

SEEDS ?= 20
sessions: deps deps-older deps-mysql-9 deps-mariadb deps-mariadb-11 ## compare moved sessions with direct ones on all five servers; options: SEED, SEEDS=20, SERVERS
	@status=0; for server in $(foreach s,$(or $(SERVERS),mysql-8.0 mysql-8.4 mysql mariadb mariadb-11.8),$(call server_in,$(s))); do \
		HA_MYSQLD=$$server go test ./router/proxy -count=1 -v -timeout 24h -run '^TestDifferential$$' -args -differential.seed $(SEED) -differential.seeds $(SEEDS) -differential.moves 50 || status=1; \
	done; exit $$status

# The default of SIZE belongs to a benchmark.
corpus_size = $(if $(filter file,$(origin SIZE)),500,$(SIZE))
corpus: deps deps-mysql deps-mariadb build ## play SIZE=500 of the servers' own tests on clusters (root; downloads 500 MB); options: SEED, FLAVOR, TESTS=regexp, RESUME=1
	@status=0; for flavor in $(or $(FLAVOR),mariadb mysql); do \
		server=$(mariadbd); [ $$flavor = mariadb ] || server=$(call server_in,mysql-$(or $(filter-out 9,$(MYSQL)),8.4)); \
		scripts/deps.sh corpus $$flavor && HA_MYSQLD=$$server go run ./lab/corpus -seed $(SEED) -size $(corpus_size) -tests '$(value TESTS)' $(if $(RESUME),-resume) || status=1; \
	done; exit $$status

undo: deps deps-mysql deps-mariadb ## undo mistakes in TABLES=2000 random tables; options: SEED, SERVERS="mysql-8.4 mariadb"
	@status=0; for server in $(foreach s,$(or $(SERVERS),mysql-8.4 mariadb),$(call server_in,$(s))); do \
		HA_MYSQLD=$$server go test ./backup/tables -count=1 -v -timeout 24h -run '^TestRandomTables$$' -args -undo.seed $(SEED) -undo.seeds $(or $(TABLES),2000) || status=1; \
	done; exit $$status

ledger: deps deps-mysql deps-mariadb deps-mariadb-11 ## check the router's answers to commits in CRASHES=200 crashes; option: SERVERS="mysql-8.4 mariadb-11.8 mariadb"
	@status=0; for server in $(foreach s,$(or $(SERVERS),mysql-8.4 mariadb-11.8 mariadb),$(call server_in,$(s))); do \
		HA_MYSQLD=$$server go test ./lab/e2e -count=1 -v -timeout 24h -run '^TestLedger$$' -args -ledger.crashes $(or $(CRASHES),200) || status=1; \
	done; exit $$status

xenon-test: deps ## migrate from the Xenon binary XENON=PATH (root; after make deps-older)
	HA_XENON='$(XENON)' go test ./lab/tutorial -count=1 -v -timeout 30m -run '^TestLeaveXenon$$'

SIZE ?= 5
join: deps ## add empty hosts to a cluster with SIZE=5 GB, under load
	HA_JOIN_GB=$(SIZE) go test ./lab/e2e -count=1 -v -timeout 1h -run 'TestEmptyHostsJoin'

# SETTING selects the settings that contain this text. SEED sets the order of events.
SETTING ?=
worlds: deps ## test many server settings; options: SETTING, SEED, MYSQLD_ACKS
	go test ./lab/worlds -count=1 -v -timeout 3h -run '^Test(ServerKnowsTheSettings|Worlds|GuardGone)$$' -args -all -seed $(SEED) -setting '$(SETTING)' $(if $(MYSQLD_ACKS),-mysqld-acks)

FUZZTIME ?= 20s
fuzz: deps ## run each fuzz target for FUZZTIME=20s
	@scripts/fuzz.sh $(FUZZTIME)

# The default of SEEDS belongs to sessions.
agent_seeds = $(if $(filter file,$(origin SEEDS)),2000,$(SEEDS))
agents: ## run real agents through SEEDS=2000 random histories in virtual time, and print their coverage; option: SEED
	@mkdir -p .cache
	go test ./agent -count=1 -timeout 24h -run '^TestBubbleRandom$$' -coverprofile .cache/agents.cover -coverpkg ./agent/acks/...,./agent/node/... \
		-args -random.from $(SEED) -random.seeds $(agent_seeds)
	@awk -F '[/ ]' 'NR > 1 && !/nodetest/ { all[$$3] += $$(NF-1); if ($$NF) run[$$3] += $$(NF-1) } \
		END { for (p in all) printf "agent/%s: %d of %d statements (%.1f %%)\n", p, run[p], all[p], 100 * run[p] / all[p] }' .cache/agents.cover

agent-mutants: ## check that those histories catch each deliberate fault in the agent
	go test ./agent -count=1 -timeout 24h -v -run '^TestAgentMutants$$' -args -mutants=400

MUTANT_RUNS ?= 20000
sim-mutants: ## check that the simulator catches each disabled rule in MUTANT_RUNS=20000
	go test ./raftfsm/sim -count=1 -timeout 24h -v -run 'TestMutants$$' -args -mutants=$(MUTANT_RUNS)

PLAN_RUNS ?= 5000
plan-mutants: ## check the restore planner against its model, and that each disabled rule is caught, in PLAN_RUNS=5000
	go test ./backup/plan -count=1 -timeout 1h -run 'TestModel$$' -args -model.runs=$(PLAN_RUNS)
	go test ./backup/plan -count=1 -timeout 1h -v -run 'TestMutants$$' -args -mutants=$(PLAN_RUNS)

ROUNDS ?= 10
faults: deps ## inject every process fault ROUNDS=10 times; options: WITNESS, MYSQLD_ACKS
	HA_FAULTS=all HA_LAYOUT=$(if $(WITNESS),witness)$(if $(MYSQLD_ACKS),mysqld) go test ./lab/e2e -count=$(ROUNDS) -v -timeout 8h -run '^Test(Faults|Death|PrimaryKilled|AgentsKilled|AllKilled|AllDie|AllHosts|TwoDeaths|OldPrimary|Ackers|HostStopped|SwitchoverBlocked|ThereAndBack|Witness)'

copies-all: deps ## interrupt rebuilds, backups and restores in every way (partly root)
	@scripts/test.sh -suite $@

backup-guide: deps-tests ## run the backup guides and kill -9 backups, with S3
	@scripts/test.sh -suite $@

disasters: deps-tests ## lose hosts and whole clusters, run a copy, and restore the backups of earlier releases, with S3
	@scripts/test.sh -suite $@

# Each flavor gets half of the time. The Makefile's default for MINUTES is that of make chaos.
restores_seconds = $$((30 * $(if $(filter file,$(origin MINUTES)),20,$(MINUTES))))
restores: deps-tests deps-mysql deps-mariadb ## restore random histories on MySQL 8.4 and MariaDB for MINUTES=20; option: SEED
	for server in $(mysqld) $(mariadbd); do \
		HA_MYSQLD=$$server go test ./lab/restores -count=1 -v -timeout 24h -run '^TestRandomHistories$$' -args -seed $(SEED) -play $(restores_seconds)s || exit; \
	done

lab-fast: deps ## inject a few host and network faults (root)
	@scripts/test.sh -suite $@

zones: deps ## lose each zone of a 2+2+1 and a 1+1+1 layout (root)
	@scripts/test.sh -suite $@

dns: deps ## lose hosts while DNS and other services are silent, and change their addresses (root); option: MYSQLD_ACKS
	go test ./lab -count=1 -v -timeout 1h -run '^TestDNS' -args -all $(if $(MYSQLD_ACKS),-mysqld-acks)

# FAULT is a regular expression that selects faults by name.
FAULT ?= .
lab-all: deps ## inject every lab fault and update its table (root); options: FAULT, WITNESS, MYSQLD_ACKS
	go test ./lab -count=1 -v -timeout 3h -run '^Test(NothingStays|Process|Network|Disk|Replication|Copies|PowerLossDropsUnsyncedData|ReplicaAgentDelaysNoCommit|OnlyAckerAgentRestarts)$$/($(FAULT))' -args -all $(if $(MYSQLD_ACKS),-mysqld-acks) $(if $(WITNESS),-witness) $(if $(WITNESS)$(MYSQLD_ACKS)$(on_mariadb),,-table $(CURDIR)/lab/faults.md)

pairs: deps-tests deps-older deps-mariadb ## use two features at once, and lose a host in between (partly root)
	@scripts/test.sh -suite $@

SOAK ?= 1h
soak: deps ## check that SOAK=1h of switchovers, backups and routed sessions leak nothing
	go test ./lab/e2e -count=1 -v -timeout 24h -run '^TestSoak$$' -args -soak $(SOAK)

stress: deps ## check that MINUTES=30 of overload cause no failover (root)
	go test ./lab -count=1 -v -timeout 3h -run '^TestStress$$' -args -stress $(MINUTES)m

STARVE ?= 10m
starvation: deps ## starve all servers, and then all hosts, of CPU time for STARVE=10m each (root)
	go test ./lab -count=1 -v -timeout 3h -run '^TestStarvation$$' -args -starve $(STARVE)

packages-test: deps-mysql-9 ## install, upgrade and remove the packages under load (root; downloads 150 MB)
	@scripts/deps.sh packages
	HA_MYSQLD=$(deps_dir)/mysql/bin/mysqld go test ./lab/packages -count=1 -v -timeout 30m -args -root $(deps_dir)/packages/root

first-week: deps-tests build ## play a DBA's first week, upgrade from the last release, and interrupt ha setup and ha uninstall, on hosts with systemd (root; downloads 500 MB); option: FLAVOR
	@status=0; for flavor in $(or $(FLAVOR),mariadb mysql); do \
		root=$(deps_dir)/systemd-$$flavor; \
		scripts/deps.sh systemd $$flavor && go test ./lab/packages -count=1 -v -timeout 1h -run '^Test(FirstWeek|Pair|Setup|ServerUpgrade|ReleaseUpgrade)' -args -server-root $${root%-mysql}/root || status=1; \
		go test ./lab/uninstall -count=1 -v -timeout 1h -args -root $${root%-mysql}/root || status=1; \
	done; exit $$status

confined: deps-tests ## adopt, join, rebuild, back up and restore in a guest that enforces AppArmor, step its clock and pause it (root; downloads 800 MB); option: FLAVOR
	@status=0; for flavor in $(or $(FLAVOR),mariadb mysql); do \
		root=$(deps_dir)/confined-$$flavor; \
		scripts/deps.sh confined $$flavor && go test ./lab/packages -count=1 -v -timeout 1h -run '^TestConfined' -args -confined -server-root $${root%-mysql}/root || status=1; \
	done; exit $$status

ansible: deps ## follow the Ansible guide over SSH, under load (root; downloads 400 MB); option: FLAVOR=mysql
	@scripts/deps.sh ansible $(or $(FLAVOR),mariadb)
	go test ./lab/packages -count=1 -v -timeout 1h -run '^TestAnsible$$' -args -ansible -server-root $(deps_dir)/ansible$(if $(filter mysql,$(FLAVOR)),,-mariadb)/root

install-test: deps ## follow the installation guide on three fresh hosts (root; downloads 350 MB); option: FLAVOR
	@scripts/deps.sh debian $(FLAVOR)
	go test ./lab/install -count=1 -v -timeout 30m -args -root $(deps_dir)/debian$(if $(filter mariadb,$(FLAVOR)),-mariadb)/root

container-test: deps ## follow the container guide in Podman, on MySQL 8.4 (root; downloads 350 MB); option: FLAVOR
	@scripts/deps.sh container
	go test ./lab/container -count=1 -v -timeout 30m -args -server $(or $(FLAVOR),mysql)

kubernetes: deps ## follow the Kubernetes guide on three nodes, under load (root; downloads 700 MB); options: FLAVOR, STEPS=regexp
	@scripts/deps.sh kubernetes
	@status=0; for flavor in $(or $(FLAVOR),mariadb mysql); do \
		go test ./lab/kubernetes -count=1 -v -timeout 1h -run '^TestGuide$$/($(STEPS))' -args -server $$flavor || status=1; \
	done; exit $$status
