# Run `make` to list the targets.

SHELL := /bin/bash
# With the flag of scripts/build.sh, all targets and all clones share their compiled packages.
export GOFLAGS := $(sort $(GOFLAGS) -trimpath)
export HA_DEPS_DIR ?= $(CURDIR)/.deps

# FLAVOR is mysql or mariadb. MARIADB is 10.11 or 11.8, and implies FLAVOR=mariadb.
FLAVOR ?= $(if $(MARIADB),mariadb)
on_mariadb := $(filter mariadb,$(FLAVOR))
deps_dir := $(abspath $(HA_DEPS_DIR))
mariadbd := $(deps_dir)/mariadb$(addprefix -,$(filter-out 10.11,$(MARIADB)))/bin/mariadbd
# MYSQL is 8.0 or 8.4, which come from conda-forge, or 9, which comes from Debian and needs nothing else.
can_get_84 := $(or $(wildcard $(deps_dir)/mysql-8.4/.version),$(shell type -P micromamba mamba conda))
MYSQL ?= $(if $(can_get_84),8.4,9)
mysqld := $(deps_dir)/mysql$(addprefix -,$(filter-out 9,$(MYSQL)))/bin/mysqld

# HA_MYSQLD is the server that the tests start. Without those variables it is your own, or else that MySQL.
ifeq ($(FLAVOR),mariadb)
export HA_MYSQLD := $(mariadbd)
else ifneq ($(filter-out mysql,$(FLAVOR)),)
$(error unknown FLAVOR "$(FLAVOR)": use FLAVOR=mysql or FLAVOR=mariadb)
else ifneq ($(FLAVOR)$(findstring command line,$(origin MYSQL)),)
export HA_MYSQLD := $(mysqld)
else
export HA_MYSQLD ?= $(mysqld)
endif
on_series := $(findstring $(deps_dir)/mysql-,$(HA_MYSQLD))

.DEFAULT_GOAL := help
# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*/\1/p' Makefile lab/suites.mk lab/bench/benchmarks.mk)

help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z0-9-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' Makefile
	@printf '\nTo choose another server than MySQL $(MYSQL), add MYSQL=8.0, 8.4 or 9, FLAVOR=mariadb (10.11) or MARIADB=11.8.\n'

# $(call list,PREFIX,FILE) prints the targets of a file, without the prefix.
list = awk -F ':.*\#\# ' '/^[a-z0-9-]+:.*\#\# / { sub(/^$(1)/, "", $$1); printf "  %-15s %s\n", $$1, $$2 }' $(2)
# $(call run_or_list,PREFIX,FILE) runs the target PREFIX$(NAME) of a file, or lists the names.
run_or_list = if grep -q '^$(1)$(NAME):' $(2); then $(MAKE) --no-print-directory $(1)$(NAME); \
	else echo '$(if $(NAME),unknown NAME "$(NAME)"; )make $@ NAME= takes:'; $(call list,$(1),$(2)); exit $(if $(NAME),2,0); fi

##@ Everyday work

build: ## build ./ha, a static binary; needs only Go
	@scripts/build.sh ha

quick: ## run the tests that need no server (3 minutes)
	@scripts/test.sh -short

# .ci/run adds tests with TIER and SHARE.
test: deps-tests ## run the linters and the tests, on real servers too (12 minutes)
	@scripts/test.sh --check -tier $(or $(TIER),test) -share '$(SHARE)'

RECORD ?= artifacts/release-check.jsonl
release-check: deps-ci deps-benchmarks check build-macos ## run all that a release needs, or go on from RECORD= (root; many hours); option: BUDGET=minutes
	@mkdir -p $(dir $(RECORD))
	@HA_MYSQLD= scripts/test.sh --record $(RECORD) $(if $(BUDGET),--minutes $(BUDGET)) -tier release $(PACKAGES)

test-all: release-check

check: deps ## run gofmt, go vet and golangci-lint, and check the generated pages
	@scripts/test.sh --check -short ./commands ./internal/coded/codes ./agent/monitor/metrics ./internal/statefile ./scripts

fmt: ## format the Go files and group their imports
	go tool -modfile=scripts/tools/go.mod golangci-lint fmt ./...

demo: ## start a local cluster, and watch a switchover and a failover
	@scripts/demo.sh

deps: $(if $(on_mariadb),deps-mariadb) $(if $(on_series),deps-mysql) ## install the server (into .deps), tools and Go modules; other targets do that for you
	@scripts/deps.sh

clean: ## remove the build output, but keep .deps
	rm -rf ha artifacts .cache
	find . -path ./.deps -prune -o \( -name '*.test' -o -name '*.prof' \) -type f -exec rm -f {} +

##@ More tests and benchmarks

suite: ## run the long suite NAME=; without a name, list them
	@$(call run_or_list,,lab/suites.mk)

bench: ## run the benchmark NAME=; without a name, list them
	@$(call run_or_list,bench-,lab/bench/benchmarks.mk)

race: deps ## run the tests that need no server with the race detector
	@scripts/test.sh -tier release -race

cover: ## write the coverage of the tests that need no server to artifacts/coverage.html; option: PACKAGES
	@mkdir -p artifacts
	go test -short -coverprofile artifacts/coverage.out $(or $(PACKAGES),$$(go list ./... | grep -v '^ha/lab'))
	@go tool cover -html artifacts/coverage.out -o artifacts/coverage.html
	@go tool cover -func artifacts/coverage.out | tail -n 1

VULNDB ?= https://vuln.go.dev
vulncheck: ## look for known vulnerabilities that the binary can reach; option: VULNDB
	CGO_ENABLED=0 go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -db '$(VULNDB)' .

SEED ?= 1
RUNS ?= 10000
sim: ## simulate RUNS=10000 random histories, starting at SEED=1
	go test ./raftfsm/sim -count=1 -timeout 24h -v -run 'TestSim$$' -args -sim.from=$(SEED) -sim.runs=$(RUNS)

# LAYOUT selects the cluster layouts whose name contains this text. The report goes to artifacts/.
MINUTES ?= 30
chaos: deps ## inject random faults for MINUTES=30 (root); options: SEED, LAYOUT
	go run ./lab/chaos -heavy -minutes $(MINUTES) -seed $(SEED) -layout '$(LAYOUT)' -report artifacts/chaos-$(SEED).md

##@ Clusters to try by hand (root; stop them with Ctrl-C)

lab: deps ## start hosts, a network and a virtual IP on this machine
	go run ./lab/up

tutorial: deps-mysql-9 ## start the tutorial's four hosts on this machine
	HA_MYSQLD=$(deps_dir)/mysql/bin/mysqld go run ./lab/tutorial

##@ Packaging

build-macos: ## build the client for macOS as artifacts/ha-darwin-arm64; option: GOARCH=amd64
	@GOOS=darwin GOARCH=$(or $(GOARCH),arm64) scripts/build.sh artifacts/ha-darwin-$(or $(GOARCH),arm64)

packages: ## write a .deb, a .rpm and a tarball to artifacts/packages
	@scripts/packages.sh

# The remaining targets are not listed.

# Runs the demo and draws its failover for the README. Use an idle machine, because the picture shows times.
demo-picture:
	@mkdir -p .cache
	@set -o pipefail; scripts/demo.sh | tee .cache/demo.txt
	@awk -f scripts/demo-picture.awk .cache/demo.txt >.cache/demo.svg && mv .cache/demo.svg docs/demo.svg

# Installs HAProxy, Prometheus, Chromium and SeaweedFS.
deps-tests: deps
	@scripts/deps.sh tests

# Installs MySQL 8.4 from conda-forge, or 8.0 with MYSQL=8.0.
deps-mysql:
	@scripts/deps.sh mysql $(or $(filter-out 9,$(MYSQL)),8.4)

# Installs MySQL 9 from Debian.
deps-mysql-9:
	@HA_MYSQLD= scripts/deps.sh

# Installs both 8.0 and 8.4, if conda-forge is available.
deps-older:
	@for series in 8.0 8.4; do scripts/deps.sh mysql $$series || echo "MySQL $$series will not be tested"; done

# Installs MariaDB 10.11 and mariadb-backup, or 11.8 with MARIADB=11.8.
deps-mariadb:
	@scripts/deps.sh mariadb $(MARIADB)

deps-mariadb-11:
	@scripts/deps.sh mariadb 11.8

# Installs everything that CI needs.
deps-ci: deps-tests deps-older deps-mysql-9 deps-mariadb deps-mariadb-11

# Installs the programs that the benchmarks compare with, and their clients. That may need root.
deps-benchmarks: deps
	@scripts/deps.sh clients && scripts/deps.sh bench-backup || echo "the benchmarks that lack a program will not be tested"

include lab/suites.mk lab/bench/benchmarks.mk
