# Builds, runs and tests Tandem. "make help" lists the targets.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

# A copy of go.mod that requires the Go binding matching the installed RocksDB. "make deps" writes it.
MODFILE := $(CURDIR)/bin/build.mod
# Flags for every go command. With -trimpath, all copies of the checkout share their compiled packages.
BUILDFLAGS := -trimpath

# With CHECK_SKIPS=1, which CI sets, every "go test" fails on a skip that .ci/allowed-skips does not list.
TEST_RUNNER := $(if $(CHECK_SKIPS),'$(CURDIR)/.ci/check-skips')
COMMON_FLAGS := -buildvcs=false $(if $(CHECK_SKIPS),"-exec=$(TEST_RUNNER)")

# The caller's Go environment must not affect the build.
export GOFLAGS := $(COMMON_FLAGS) "-modfile=$(MODFILE)" $(BUILDFLAGS)
export GOWORK := off
export CGO_ENABLED := 1
unexport GOOS GOARCH

PROC := tandem/internal/proc
# Never a tag's name, which deploy/debian/build.sh would take for the version.
COMMIT := $(shell git describe --always --dirty --exclude '*' 2>/dev/null)
SYFT := github.com/anchore/syft/cmd/syft@v1.58.0
ACTIONLINT_VERSION := v1.7.12
ACTIONLINT := bin/actionlint-$(ACTIONLINT_VERSION)/actionlint
CHROMEDP := github.com/chromedp/chromedp@v0.25.3
PACKAGES := g++ librocksdb-dev
# ESLint is named by its path, because the versions from npm have other flags.
LINTERS := shellcheck /usr/share/nodejs/eslint/bin/eslint.js:eslint flake8 mypy tsc:node-typescript
# What tests run, as PROGRAM or PROGRAM:PACKAGE.
TEST_PROGRAMS := tshark prometheus chromium nginx haproxy kcat restic zstd curl nc.openbsd:netcat-openbsd jq python3 node:nodejs systemd-analyze:systemd pg_createcluster:postgresql $(LINTERS)
SOURCES := bench cli client gateway internal node router shard wire
# shard and its subpackages start no goroutines (bench/lint enforces this), so they cannot race.
MAY_RACE := ./wire ./node ./gateway ./router ./client ./cli ./internal
packages-with = $(sort $(dir $(shell grep -rlE --include='*.go' '$1' $(MAY_RACE))))
GO_STATEMENT := ^\s*go \w|\.Go\(
RACE_concurrent = $(call packages-with,$(GO_STATEMENT))
RACE_others = $(filter-out $(RACE_concurrent),$(call packages-with,^func Test))
RACE = $(if $(ONLY),$(RACE_$(ONLY)),$(MAY_RACE:=/...))
RACEFLAGS := -race -gcflags=all=-dwarf=false
# The packages that call RocksDB, or read its files or errors.
STORAGE := ./node/store ./node/wal ./node/migrate ./node/offline ./node/startup ./node/disk
FUZZTIME := 10s
DATA := data
ARGS :=
TESTFLAGS :=
FULL :=
SEEDS := 2000
FROM := 0
SINGLE :=
WITH :=
SECONDS :=
ONLY :=
SYNC_DELAY :=
RATE := 500
CHAOS := long
SHORT_KINDS := kill,term,pause,cut,oneway,gateway,all,disk-eio-sync,disk-short-write,disk-eio-read,disk-flip-wal,disk-flip-sst,disk-torn,disk-old-copy
KINDS = $(if $(filter short,$(CHAOS)),$(SHORT_KINDS))
EACH :=
UNDER := throttled in-turn pauses slow-network slow-disks uneven-disks
BASE :=
TLS :=
RESULTS := results
# The last release, which is the only one that supports a rolling upgrade to this build.
RELEASE := 5d7713ef
ARCH := arm64
PREFIX := /usr/local
SUDO := $(if $(filter-out 0,$(shell id -u)),sudo)
COMPOSE := $(shell command -v docker-compose || echo docker compose)

.PHONY: help deps test-deps build macos install uninstall deb run verify bench compare overload chaos slowness sickness soak drill resize build-release upgrade test unit-test smoke-test container-test storage-test e2e root-test peers-test manifest-test nethttp-test openapi-test console-test race race-build lint lint-scripts fuzz sim sim-all sim-search planted base-images images build-image release-base-image release-image sbom compose-test images-storage-test install-test deploy-test clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-19s %s\n", $$1, $$2}' Makefile

# Checks before installing, so a machine that has everything needs neither root nor a network.
deps: ## install the build dependencies that are missing: g++ and librocksdb-dev
	@node/store/binding.sh system
	@installed() { [ "$$(dpkg-query -W -f '$${db:Status-Status}' "$$1" 2>/dev/null)" = installed ]; }; \
	command -v apt-get >/dev/null || exit 0; \
	missing=; for p in $(PACKAGES); do installed $$p || missing="$$missing $$p"; done; \
	[ -e /etc/ssl/certs/ca-certificates.crt ] || missing="$$missing ca-certificates"; \
	[ -n "$$missing" ] || exit 0; \
	if [ -n "$(SUDO)" ] && ! command -v sudo >/dev/null; then echo "run as root: apt-get install$$missing"; exit 1; fi; \
	$(SUDO) apt-get update -qq; \
	installed librocksdb-dev || \
	  node/store/binding.sh check "$$(LC_ALL=C apt-cache policy librocksdb-dev | awk '/Candidate: [0-9]/{print $$2}')"; \
	echo "installing:$$missing"; \
	$(SUDO) env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $$missing >/dev/null
	@node/store/binding.sh modfile "$(MODFILE)"
	@node/store/binding.sh workspace

# Debian starts a package's service when it installs the package, so this stops and disables each service that it adds.
test-deps: deps ## install the programs that some tests need, such as tshark, Prometheus and Chromium
	@missing=; for p in $(TEST_PROGRAMS); do \
	  PATH=$$PATH:/usr/sbin command -v $${p%:*} >/dev/null || missing="$$missing $${p#*:}"; done; \
	[ -n "$$missing" ] || exit 0; \
	echo "installing:$$missing"; $(SUDO) apt-get update -qq; \
	$(SUDO) env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $$missing fonts-liberation >/dev/null; \
	for p in $$missing; do [ ! -e /etc/init.d/$$p ] || { \
	  $(SUDO) invoke-rc.d --quiet $$p stop >/dev/null; $(SUDO) update-rc.d $$p disable >/dev/null; }; done

# Builds the node and the given other programs. Only the node links RocksDB.
define build-programs
@echo "building $(addprefix bin/,node $(notdir $1)) (the first time takes a few minutes)"
@go build -ldflags "-X $(PROC).commit=$(COMMIT)" -o bin/ $1
@go build -ldflags "-X $(PROC).commit=$(COMMIT) -X $(PROC).rocksDB=$$(dpkg-query -W -f '$${Version}' librocksdb-dev 2>/dev/null)" -o bin/ ./node
endef

build: deps ## build bin/node, bin/gateway, bin/bench and bin/tandem
	$(call build-programs,./gateway ./bench ./cli/tandem)

macos: ## build the tandem command for macOS, as bin/macos/tandem; ARCH=arm64 or amd64
	@CGO_ENABLED=0 GOOS=darwin GOARCH=$(ARCH) go build -ldflags "-X $(PROC).commit=$(COMMIT)" -o bin/macos/ ./cli/tandem

# Builds only if a source has changed, so that "sudo make install" after "make build" needs no Go in root's PATH.
# "make run" renews bin/node but not bin/bench.
bin/node bin/bench &: go.mod go.sum $(shell find $(SOURCES) -type f ! -name '*_test.go' ! -path '*/testdata/*' ! -path 'bench/peers/*' ! -name '* *')
	@$(MAKE) build

install: bin/node bin/bench ## install the programs, systemd units, example configs and shell completion; PREFIX=/usr/local, DESTDIR=staging directory
	@deploy/install.sh install "$(PREFIX)" "$(DESTDIR)"

uninstall: ## remove what "make install" installed, but no data or configuration; PREFIX, DESTDIR
	@deploy/install.sh uninstall "$(PREFIX)" "$(DESTDIR)"

deb: PACKAGES += dpkg-dev
deb: deps build ## build a Debian package for this system's release, as bin/tandem_VERSION_ARCH.deb
	@deploy/debian/build.sh

run: deps ## build what is needed, then run three nodes and a gateway locally; DATA=directory, ARGS=further flags of "tandem dev"
	$(call build-programs,./gateway ./cli/tandem)
	@exec bin/tandem dev --dir $(DATA) $(ARGS)

bin/peers/syncdelay: bench/fault/syncdelay/syncdelay.c | deps
	@mkdir -p $(@D)
	@$(CC) -O2 -o $@ $<

verify compare: $(if $(SYNC_DELAY),bin/peers/syncdelay)

verify: build ## check the six promises of the README on local clusters, in about five minutes; ONLY=crud, latency, outage, nodes, space or code, SYNC_DELAY=time added to each durable write, such as 2ms
	@VERIFY_OUT="$(RESULTS)/verify" exec $(if $(SYNC_DELAY),bin/peers/syncdelay '$(SYNC_DELAY)') bench/verify.sh $(ONLY)

# make prints bench's exit code as "Error n": 2 latency budget missed, 3 wrong responses, 4 machine too busy for a verdict.
bench: build ## run a minute of CRUD load with a node kill and restart, and check it; RATE=operations per second, ARGS=extra flags
	@bin/bench run --cluster --rate $(RATE) --duration 60s --fault 'kill db-1 at 15s; start db-1 at 35s' --out $(RESULTS)/bench $(ARGS)

# bench/peers and bench/tools are Go modules of their own, so they must be built without MODFILE.
PEERS_GO := GOFLAGS='-buildvcs=false $(BUILDFLAGS)' go -C bench/peers
TOOLS_GO := GOFLAGS='-buildvcs=false $(BUILDFLAGS)' go -C bench/tools

compare: build ## compare with PostgreSQL, etcd and NATS, in about 40 minutes; SYNC_DELAY=time added to each durable write, such as 2ms, ARGS=extra flags
	@echo "building bin/peers (the first time takes a few minutes)"
	@$(PEERS_GO) build -o ../../bin/peers/ . github.com/nats-io/nats-server/v2
	@$(PEERS_GO) build -o ../../bin/peers/etcd go.etcd.io/etcd/server/v3
	@go build -o bin/peers/ ./bench/callers/direct
	@exec bin/peers/peers --sync-delay='$(SYNC_DELAY)' --out $(RESULTS)/compare $(ARGS)

overload: build ## measure and check successful requests per second at 256 to 8,000 connections, and at a fixed rate of twice the peak; ARGS=extra flags
	@bin/bench overload --out $(RESULTS)/overload $(ARGS)

chaos: build ## kill, pause and partition nodes under load 200 times each, then 10 times beside a noisy neighbour; CHAOS=short for twice each plus some disk faults, KINDS=kinds such as disk or noisy, TLS=1 for TLS between processes, EACH=count
	@$(if $(TLS),bin/node certs init --if-missing --clients client --dir $(RESULTS)/certs && TANDEM_BENCH_CERTS=$(abspath $(RESULTS))/certs) bin/bench chaos --each $(or $(EACH),$(if $(filter short,$(CHAOS)),2,200)) $(if $(KINDS),--kinds $(KINDS)) --out $(RESULTS)/chaos $(ARGS)
	@$(if $(KINDS),,$(if $(TLS),TANDEM_BENCH_CERTS=$(abspath $(RESULTS))/certs) bin/bench chaos --each $(or $(EACH),10) --kinds noisy --out $(RESULTS)/chaos-noisy $(ARGS))

slowness: KINDS := kill,term,pause
slowness: build ## kill, stop and pause the Raft leader and a follower while all nodes are slow, in each of six ways; UNDER=conditions, KINDS=other faults, EACH=count, ARGS=extra flags
sickness: UNDER := flapping freezes distant starved sick-disk
sickness: KINDS := none,kill,pause
sickness: build ## make one node sick in each of five ways, alone and while another is killed or paused; UNDER, KINDS, EACH and ARGS as for slowness
slowness sickness:
	@failed=; for condition in $(UNDER); do \
	  bin/bench chaos --under $$condition --kinds $(KINDS) --each $(or $(EACH),2) --rate 50 --records 500 \
	    --out $(RESULTS)/$@/$$condition $(ARGS) || failed="$$failed $$condition"; \
	done; \
	[ -z "$$failed" ] || { echo "failed under:$$failed"; exit 1; }

soak: build ## use all features at once while nodes fail and change, and check all data; SOAK=duration, ARGS=extra flags
	@bin/bench soak $(if $(SOAK),--duration $(SOAK)) --out $(RESULTS)/soak $(ARGS)

drill: build ## combine faults, follow the advice of the status, and check what is left; DRILL=duration, ARGS=extra flags
	@bin/bench drill $(if $(DRILL),--duration $(DRILL)) --out $(RESULTS)/drill $(ARGS)

resize: build ## add, drain and replace nodes under load, and check it; TLS=1 for TLS between processes, ARGS=extra flags
	@$(if $(TLS),bin/node certs init --if-missing --clients client --dir $(RESULTS)/certs && TANDEM_BENCH_CERTS=$(abspath $(RESULTS))/certs) bin/bench resize --out $(RESULTS)/resize $(ARGS)

# Keeps the sources next to the binaries, because the list of a release's interfaces (bench/testdata/released) is
# generated from both.
build-release: ## build the last release into bin/release-COMMIT, on Debian 12; RELEASE=another commit
	@commit=$$(git rev-parse --verify --quiet --short '$(RELEASE)^{commit}') || { \
	  echo "$(RELEASE) is not in this repository's history; a shallow clone needs: git fetch --unshallow"; exit 1; }; \
	dir=bin/release-$(RELEASE); \
	if "$$dir/bin/node" --version 2>/dev/null | grep -F "$$commit" >/dev/null; then exit 0; fi; \
	rm -rf "$$dir"; mkdir -p "$$dir"; \
	git archive "$$commit" | tar -x -C "$$dir"; \
	$(MAKE) -C "$$dir" build COMMIT="$$commit" BUILDFLAGS='$(BUILDFLAGS)'

upgrade: build build-release ## test a rolling upgrade from the last release to this build, under load and with kills, then add a node; ARGS=extra flags
	@bin/bench upgrade --grow --from bin/release-$(RELEASE)/bin --out $(RESULTS)/upgrade $(ARGS)

# "make test" must be quick on a new machine:
# - It omits the OpenAPI validator, which takes four minutes of CPU time to compile, the slow tests, most of TestSim's
#   seeds, and the unit tests of bench, which take long to link. FULL=1 includes them all, and ".ci/run all" sets it.
# - GOGC speeds up the compiler and the unit tests. The smoke test and FULL=1 start real servers, so they drop it.
# - go vet is left to "make lint".
# - Many tests wait for timeouts, so more packages and tests run at a time than there are CPUs.
GOTEST = GOGC=400 go test -exec "env $(DROP_GOGC) $(TEST_RUNNER)" -vet=off -parallel 8 \
  $(if $(FULL),-tags openapi,-short)
DROP_GOGC = $(if $(FULL)$(filter smoke-test,$@),-u GOGC)
# The packages whose tests take longest start first, so that the others compile meanwhile.
SLOWEST := ./node ./cli ./gateway/rest ./cli/sink ./node/disk ./node/store ./shard/sim

test: deps ## run the unit tests and an end-to-end smoke test; FULL=1 adds the slow tests and those of bench, and validates responses against openapi.yaml, TESTFLAGS=go test flags
	@$(MAKE) -j2 unit-test smoke-test

# The two parts of "make test". They run side by side, because the smoke test mostly waits.
unit-test:
	@$(GOTEST) -p $$(($$(nproc) + 3)) -timeout 20m $(TESTFLAGS) $(SLOWEST) $$(go list ./... | grep -Ev '^tandem/bench$(if $(FULL),/(lint|e2e)$$)')

smoke-test:
	@$(GOTEST) -count=1 $(TESTFLAGS) ./bench/e2e

# The image has Go, RocksDB and the compiled libraries. SELinux's label would keep it from reading the checkout.
container-test: build-image ## run "make test" in a container, on any system with Docker; FULL, TESTFLAGS as there
	@mkdir -p bin
	@docker run --rm --init --security-opt label=disable -v "$(CURDIR):/repo:ro" --tmpfs /repo/bin -v /tmp -v /var/tmp \
	  -w /repo -e MAKEFLAGS tandem-build sh -c 'exec make test BUILDFLAGS="$$BUILDFLAGS"'

storage-test: deps ## run the tests that depend on RocksDB's version; TESTFLAGS=go test flags
	@go test -timeout 20m $(TESTFLAGS) $(STORAGE)

# -count=1 because go test's cache does not see the sources of the binaries that these tests build.
# Some tests run released programs. Most wait more than they compute, so more of them run at a time than there are CPUs.
e2e: deps build-release ## run the end-to-end tests, which start real processes and take minutes; TESTFLAGS=go test flags
	@go test -count=1 -vet=off -tags openapi -run . -parallel $$(($$(nproc) + 2)) -timeout 30m $(TESTFLAGS) ./bench/e2e

root-test: deps ## run the tests that need root for all or part of what they check
	@go test -count=1 -vet=off ./node/store ./cli ./bench/e2e \
	  -run '^(TestPowerLoss|TestBackupKeepsItsOwnerAndMode|TestDissectorReadsARealRun|TestWireTools|TestSlowNameServer)$$'

# These packages import the clients of etcd and NATS, but not their servers, which take minutes to compile.
peers-test: build ## run the tests of the comparison with PostgreSQL, etcd and NATS; TESTFLAGS=go test flags
	@$(PEERS_GO) test $(COMMON_FLAGS) -count=1 $(TESTFLAGS) . ./measure ./system

manifest-test: ## check the Kubernetes manifest against the API's types, and the compose files with current Compose's loader
	@$(TOOLS_GO) test $(COMMON_FLAGS) -count=1 -vet=off .

# A test binary rejects unknown flags, so this selects the packages whose tests define -bylibrary.
nethttp-test: deps ## run the gateway's tests with net/http serving every request, instead of the gateway's own HTTP front
	@packages=$$(grep -rl --include='*_test.go' '"bylibrary"' ./gateway ./cli | xargs dirname | sort -u); \
	go test -count=1 -vet=off -parallel 8 -tags openapi $$packages -bylibrary

openapi-test: deps ## generate clients from the OpenAPI description with ogen and oapi-codegen, and run them against a cluster
	@go test -count=1 -vet=off -tags openapi,generators ./bench/e2e -run 'TestGeneratedClients$$'

# "go mod tidy" skips files with the constraint "ignore", and "go test" compiles them if they are named.
console-test: test-deps ## test the gateway's console and an HTML report in headless Chromium; SHOTS=directory for screenshots
	@node/store/binding.sh modfile bin/console.mod
	@go get -modfile=bin/console.mod $(CHROMEDP)
	@go test -modfile=bin/console.mod -count=1 -tags openapi bench/e2e/*.go -run 'TestConsole$$|InBrowser$$' $(if $(SHOTS),-console.shots $(abspath $(SHOTS)))

# -vet=off saves time: "make lint" already runs go vet, and the race build would repeat it for every dependency.
# Many tests wait for timeouts, so more of them run at a time than there are CPUs.
race: deps ## run the tests under the race detector; ONLY=concurrent for the packages that start goroutines, or others; RACE=packages, TESTFLAGS=go test flags
	@go test $(RACEFLAGS) -vet=off -parallel $$(($$(nproc) + 2)) -timeout 20m $(TESTFLAGS) $(RACE)

# Compiles the packages for "make race" without running them, so that CI can do that while other tests run.
race-build: deps
	@GOGC=400 go list $(RACEFLAGS) -export -test -deps $(RACE) >/dev/null

# staticcheck runs some go commands with modules turned off, and those reject -modfile. So it gets MODFILE through
# -overlay instead.
lint: deps lint-scripts ## run gofmt, go vet, staticcheck, lint-scripts and the project's own rules (bench/lint)
	@odd=$$(gofmt -l $(SOURCES)); if [ -n "$$odd" ]; then echo "not formatted (gofmt -w): $$odd"; exit 1; fi
	@go vet ./...
	@go vet -tags openapi ./gateway/gatewaytest
	@echo '{"Replace": {"go.mod": "bin/build.mod", "go.sum": "bin/build.sum"}}' >bin/overlay.json
	@staticcheck=$$($(TOOLS_GO) tool -n staticcheck); \
	GOFLAGS='-buildvcs=false -overlay=bin/overlay.json $(BUILDFLAGS)' "$$staticcheck" -tags openapi ./...; \
	export GOFLAGS='-buildvcs=false $(BUILDFLAGS)'; \
	for module in bench/peers bench/tools; do (cd $$module; go vet ./...; "$$staticcheck" ./...); done
	@go test -count=1 -timeout 30m -run . ./bench/lint
	@echo "lint: no findings"

# actionlint is not a tool of bench/tools, where Compose's loader would choose the version of its YAML library.
$(ACTIONLINT):
	@GOFLAGS='$(BUILDFLAGS)' GOBIN='$(abspath $(@D))' go install github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT_VERSION)

lint-scripts: $(ACTIONLINT) ## lint the workflows and the scripts that .ci/unlinted does not list, and check the scripts' types; installs the linters if missing
	@$(MAKE) test-deps TEST_PROGRAMS='$(LINTERS)'
	@.ci/lint-scripts
	@$(ACTIONLINT) .github/workflows/*

# A package's fuzz targets share one binary, which runs in the package's directory, as under "go test".
# Only Tandem's packages are instrumented for coverage: "go test -fuzz" would compile every dependency again.
# Each run is ended with SIGINT instead of -fuzztime, whose expiry Go's fuzzer sometimes reports as a failure.
fuzz: deps ## run each fuzz target; FUZZTIME=duration per target, such as 10s or 5m
	@dirs=$$(grep -rl --include='*_test.go' '^func Fuzz' $(SOURCES) | xargs -r dirname | sort -u) || true; \
	[ -n "$$dirs" ] || { echo "no fuzz targets found"; exit 1; }; \
	tmp=$$(mktemp -d); binary=$$tmp/fuzz log=$$tmp/log fuzzer=; \
	trap '[ -z "$$fuzzer" ] || kill "$$fuzzer" 2>/dev/null; rm -rf "$$tmp"' EXIT; \
	for dir in $$dirs; do \
	  GOGC=400 go test -c -vet=off -gcflags='tandem/...=-d=libfuzzer -dwarf=false' -ldflags='-s -w' -o "$$binary" "./$$dir"; \
	  cache=$$(go env GOCACHE)/fuzz/$$(go list "./$$dir"); \
	  targets=$$(cd "$$dir" && "$$binary" -test.list '^Fuzz'); \
	  [ -n "$$targets" ] || { echo "$$dir has no fuzz targets"; exit 1; }; \
	  for target in $$targets; do \
	    echo "fuzzing $$dir $$target for $(FUZZTIME)"; \
	    : >"$$log"; \
	    (cd "$$dir" && exec "$$binary" -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzzcachedir "$$cache") >>"$$log" 2>&1 & fuzzer=$$!; \
	    while kill -0 $$fuzzer 2>/dev/null && ! grep -q 'now fuzzing' "$$log"; do sleep 0.05; done; \
	    timeout --foreground $(FUZZTIME) tail --pid=$$fuzzer -s 0.1 -f /dev/null || kill -INT $$fuzzer || true; \
	    wait $$fuzzer || { fuzzer=; cat "$$log"; exit 1; }; fuzzer=; \
	    ! grep 'without coverage guidance' "$$log" || exit 1; \
	    grep '^fuzz: elapsed.*execs' "$$log" | tail -n 1; \
	  done; \
	done

# These targets do not link RocksDB, so they run without MODFILE.
sim sim-all sim-search sbom macos: GOFLAGS := $(COMMON_FLAGS) $(BUILDFLAGS)

# A failing seed is printed with the command that replays it step by step.
SIM := go test ./shard/sim -count=1 -timeout 0 -v
SIM_LINES := grep --line-buffered -Ev '^ *(--- PASS|=== NAME)'
# Most options have a variable too, such as RESIZE=1.
SIM_OPTIONS = $(WITH) $(if $(RESIZE),resize) $(if $(FEED),feed) $(if $(INDEX),index) $(if $(ATTRIBUTES),attributes) \
  $(if $(UNIQUE),unique) $(if $(OPTIONS),unique-options) $(if $(RECOVERY),recovery) $(if $(ZONES),zones)

sim: ## simulate the product's configuration under faults; SEEDS=count, FROM=first seed, SINGLE=1 for one fault per run, WITH=options such as resize,unique (see CONTRIBUTING.md), SECONDS=time limit
	@$(SIM) -run 'TestSimMany$$' -sim.seeds=$(SEEDS) -sim.from=$(FROM) -sim.with='$(strip $(SIM_OPTIONS))' \
	  $(if $(SINGLE),-sim.single) $(if $(SECONDS),-sim.seconds=$(SECONDS)) | $(SIM_LINES)

sim-all: ## run the simulator's fixed seeds in all modes
	@$(SIM) -run 'TestSim$$' -sim.all | $(SIM_LINES)

sim-search: FROM = $(shell date +%s)000
sim-search: ## search new seeds in all modes; SECONDS=time (1800), FROM=first seed (from the clock)
	@$(SIM) -run 'TestSimMany$$' -sim.search -sim.with='$(WITH)' -sim.from=$(FROM) -sim.seconds=$(or $(SECONDS),1800) | $(SIM_LINES)

planted: deps ## plant bugs in copies of the protocol and check that the simulator or a unit test finds each; ARGS=extra flags, such as -planted.record
	@GOGC=400 go test ./shard/sim -count=1 -timeout 1h -v -tags planted -run 'TestPlanted$$' $(ARGS) | $(SIM_LINES) | grep -v '^=== '

# BASE puts this machine's Go into the image that it creates, whichever version the image's tag names.
base-images: golang := $(shell sed -n 's/^ARG GOLANG_IMAGE=//p' Dockerfile.db)
base-images: ## create the Go and Debian base images locally, for a machine without a registry; BASE=command that creates them, given a Debian release's name
	@$(if $(BASE),docker image inspect $(golang) debian:trixie-slim >/dev/null 2>&1 || { \
	  $(SUDO) env -u GOFLAGS $(BASE) trixie; docker tag "$$(docker images -q 'golang:*-trixie' | sed -n 1p)" $(golang); },:)

# A --build-arg without a value comes from the environment, or else from the Dockerfile's default.
images build-image: export COMMIT := $(COMMIT)
images: base-images ## build the container images tandem-gateway, tandem-db and tandem-load; BASE=as for base-images
	docker build -q --build-arg COMMIT --build-arg GOLANG_IMAGE -f Dockerfile.gateway -t tandem-gateway -t tandem-gateway:local .
	docker build -q --build-arg COMMIT --build-arg GOLANG_IMAGE -f Dockerfile.gateway --target load -t tandem-load .
	docker build -q --build-arg COMMIT --build-arg GOLANG_IMAGE --build-arg DEBIAN_IMAGE -f Dockerfile.db -t tandem-db -t tandem-db:local .

# Tags the Dockerfile's build stage as tandem-build. Tests that run in that image reuse its compiled packages.
build-image: base-images
	docker build -q --build-arg COMMIT --build-arg GOLANG_IMAGE -f Dockerfile.db --target build -t tandem-build .

release-base-image:
	@$(if $(BASE),docker image inspect debian:bookworm-slim >/dev/null 2>&1 || $(SUDO) env -u GOFLAGS $(BASE) bookworm,:)

# On a Debian 12 host, the image gets the binary from "make build-release", and so Debian 12's RocksDB. That skips the
# Dockerfile's build stages, which would compile everything again.
release-image: dir := bin/release-$(RELEASE)
release-image: release-base-image ## build the last release's node image as tandem-db-released; BASE=as for base-images
	@if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then \
	  $(MAKE) build-release; \
	  { printf 'ARG DEBIAN_IMAGE=debian:bookworm-slim\nFROM scratch AS build\nCOPY node /out/\nCOPY LICENSE /out/doc/\n'; \
	    sed -n '/^FROM $$DEBIAN_IMAGE/,$$p' $(dir)/Dockerfile.db | sed 's/librocksdb[0-9.]*/librocksdb7.8/'; } >$(dir)/bin/Dockerfile; \
	  tar -c -C $(dir)/bin Dockerfile node -C .. LICENSE | docker build -q -t tandem-db-released -; \
	else \
	  git archive '$(RELEASE)' | docker build -q -f Dockerfile.db -t tandem-db-released -; \
	fi

# Syft has more dependencies than Tandem, so it is not a tool in go.mod. Its first build takes minutes.
sbom: images ## write a CycloneDX SBOM (Go modules and Debian packages) of each image to results
	@mkdir -p $(RESULTS)
	@for image in tandem-gateway tandem-load tandem-db; do \
	  docker save -o $(RESULTS)/$$image.tar $$image; \
	  SYFT_FILE_METADATA_SELECTION=none go run $(SYFT) scan -q docker-archive:$(RESULTS)/$$image.tar --source-name $$image --source-version "$(COMMIT)" \
	    -o cyclonedx-json=$(RESULTS)/$$image.cdx.json; \
	  rm $(RESULTS)/$$image.tar; echo "$(RESULTS)/$$image.cdx.json"; \
	done

compose-test: build images $(if $(ONLY),,release-image) ## run the cluster in containers and test it from outside, also on volumes that a release wrote; ONLY=basics for the calls and one outage
	@COMMIT=$(COMMIT) COMPOSE="$(COMPOSE)" .ci/compose $(ONLY)
	@$(if $(ONLY),,COMMIT=$(COMMIT) go test -count=1 -vet=off ./bench/e2e -run 'TestTutorial$$' -tutorial.compose '$(COMPOSE)')

images-storage-test: deps build-image ## run the storage tests with the images' RocksDB, and check that it and this machine's RocksDB can open each other's data
	@.ci/storage

install-test: images build-image ## install the last commit into a prefix and as a package, in containers, and use each
	@.ci/install

deploy-test: deb build-release ## run docs/deploy.md on hosts with a real systemd, then a reboot, the loss of the site and an upgrade; needs root or sudo
	@$(MAKE) test-deps TEST_PROGRAMS='debootstrap systemd-nspawn:systemd-container ip:iproute2'
	@compgen -G 'bin/release-$(RELEASE)/bin/*.deb' >/dev/null || \
	  SOURCE_DATE_EPOCH=$$(git log -1 --format=%ct $(RELEASE)) $(MAKE) -C bin/release-$(RELEASE) -o build deb
	@$(SUDO) .ci/deploy bin/tandem_*.deb bin/release-$(RELEASE)/bin/tandem_*.deb

# "bench space --users" leaves its cluster in $TMPDIR or /var/tmp. The marker file shows that bench created the directory.
clean: ## remove bin, results, and the data of "make run" and "bench space"
	@rm -rf bin $(DATA) $(RESULTS)
	@for space in {"$${TMPDIR:-/tmp}",/var/tmp}/tandem-space; do [ ! -e "$$space/.made-by-bench" ] || rm -rf "$$space"; done
