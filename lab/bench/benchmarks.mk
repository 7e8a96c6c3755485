# The benchmarks. `make bench` lists them, and `make bench NAME=x` runs the target bench-x.

# LOG is the size of the binary log in MB. MEMORY (in GB) and CLIENTS (idle connections) compare a
# large mysqld with a normal one. AGAINST is the path of another build of ha to compare with.
# HOSTS is how often the primary's whole host is lost as well.
LOG ?= 0
HOSTS ?= $(if $(on_mariadb),5,0)
bench-failover: deps ## client outage when the primary dies; options: LOG, HOSTS, MEMORY, CLIENTS, AGAINST
	go run ./lab/bench/failover -log $(LOG) -hosts $(HOSTS) -against '$(AGAINST)' $(if $(MEMORY)$(CLIENTS),-memory $(or $(MEMORY),0) -clients $(or $(CLIENTS),0) -rounds 5)

bench-shutdown: deps ## client outage when the primary's mysqld is shut down
	go run ./lab/bench/failover -stop 20 -stop-all 10

bench-switchover: deps ## client outage in a switchover, compared with a script; option: AGAINST
	go run ./lab/bench/switchover -against '$(AGAINST)'

SWITCHOVERS ?= 100
JOBS ?= 5
PERIOD ?= 400ms
bench-clients: deps ## errors of client stacks behind ha router and HAProxy; options: SWITCHOVERS, CRASHES, JOBS, PERIOD
	@scripts/deps.sh clients
	go run ./lab/bench/clients -switchovers $(SWITCHOVERS) -crashes $(or $(CRASHES),50) -jobs $(JOBS) -period $(PERIOD)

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

bench-writes: deps ## writes compared with semi-sync, Galera and Group Replication (needs cc, 15 minutes); option: FLAGS
	@scripts/deps.sh bench-writes
	go run ./lab/bench/writes $(FLAGS)

bench-overhead: deps ## what each difference between ha and stock semi-sync costs (needs cc); option: FLAGS
	go run ./lab/bench/writes -goals=false -workloads insert -for 2s -rounds 10 $(FLAGS) \
		-columns xenon,xenon+tls,xenon+ps,xenon+streams,xenon+polls,xenon+appliers,xenon+syncs,ha-agent-syncs,ha-replica-syncs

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
bench-peers: deps ## ha, Group Replication or Galera, and other tools under the same faults (15 minutes); option: FLAGS
	@$(if $(on_mariadb),scripts/deps.sh bench-writes)
	go run ./lab/bench/peers $(FLAGS) -orchestrator '$(ORCHESTRATOR)' -xenon '$(XENON)' -mysync '$(MYSYNC)' -zookeeper '$(ZOOKEEPER)'

# $(call measure,NAME,VARIABLES) runs one benchmark of bench-readme, which goes on after a missed goal.
measure = echo == $(1) $(2); $(MAKE) --no-print-directory bench-$(1) $(2) || status=1
without_paths = ORCHESTRATOR= XENON= MYSYNC=
# The other tools wait for their timeouts, so their results vary less.
fast_peers = FLAGS="-rounds 9 -only '^(ha|a script)' -rest 15s"
slow_peers = FLAGS="-rounds 3 -only 'tuned|shipped' -rest 15s"
older_peers = FLAGS="-rounds 3 -only 'Xenon|mysync' -rest 15s"
brief_writes = FLAGS="-rounds 4 -for 3s -kills 1 -kill-after 16s"
brief_clients = SWITCHOVERS=50 CRASHES=20 JOBS=2
bench-readme: ## all figures of the README, on both flavors (75 minutes, on an idle machine); options as for peers
	@status=0; \
	$(call measure,peers,MYSQL=8.4 $(without_paths) $(fast_peers)); \
	$(call measure,peers,FLAVOR=mariadb $(without_paths) $(fast_peers)); \
	$(call measure,writes,MYSQL=8.4 $(brief_writes)); \
	$(call measure,writes,FLAVOR=mariadb $(brief_writes)); \
	$(call measure,clients,MYSQL=8.4 $(brief_clients)); \
	$(call measure,clients,FLAVOR=mariadb $(brief_clients)); \
	$(call measure,peers,MYSQL=8.4 XENON= MYSYNC= $(slow_peers)); \
	$(call measure,peers,FLAVOR=mariadb $(without_paths) $(slow_peers)); \
	$(if $(XENON)$(MYSYNC),$(call measure,peers,MYSQL=8.0 ORCHESTRATOR= $(older_peers));) \
	exit $$status
