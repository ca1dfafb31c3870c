# make help lists the main targets. build, check and test need only Go and Git; other targets install what they need (CONTRIBUTING.md).

SHELL   := bash
GO      ?= go
BIN     := bin
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)

# All targets compile with the same settings, so they share the build cache. Only the race detector needs cgo. Stack traces and
# profiles need no DWARF, which costs compile time; use plain go build for a debugger.
BUILD_FLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false
export GOFLAGS := $(strip $(filter-out $(BUILD_FLAGS) -buildvcs=%,$(GOFLAGS)) $(BUILD_FLAGS))
export CGO_ENABLED := 0
# The compiler and the linker are short-lived, and need about 20% less CPU time without garbage collection.
ifeq ($(findstring -toolexec,$(GOFLAGS)),)
GOFLAGS += '-toolexec=env GOGC=off GOMEMLIMIT=512MiB'
endif
ALL_TAGS := full,clients,devices,realimages,hosts,gray,soak,boot,compare
COMPILE  := scripts/compile-progress.sh $(GO) build -v

# Cluster tests mostly wait, so more packages run at once than there are CPUs, and the longest starts first.
# make lint runs vet. CACHED_TEST passes -count=1 only to the tests that can start other programs.
CPUS        := $(shell getconf _NPROCESSORS_ONLN)
TEST_FLAGS  := -json -vet=off -timeout 20m
GO_TEST     := env -u LOGGIA_IMAGES $(GO) test -count=1 $(TEST_FLAGS)
CACHED_TEST := env -u LOGGIA_IMAGES GO=$(GO) scripts/test-cached.sh
QUICK_JOBS  := $$(($(CPUS) + 2))
QUICK_TESTS := ./testing/e2e ./...

# make test leaves these packages, and the tests that walk all commands, to make test-integration.
INTEGRATION := loggia/testing/e2e loggia/testing/simulation loggia/testing/compat
WALKS       := '^TestEvery(CommandOnABadNetwork|WriteTwiceAndBesideARival)$$'

# Tools and images are kept outside the repository.
CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/loggia
export LOGGIA_TOOLS  := $(or $(LOGGIA_TOOLS),$(CACHE)/tools/bin)
export LOGGIA_IMAGES := $(or $(LOGGIA_IMAGES),$(CACHE)/images)
LOGGIA_BIN := $(CURDIR)/$(BIN)/loggia

# JSON results of the benchmarks; ARGS passes flags to them (make bench NAME=fleet ARGS='-agents 100').
BENCH_OUT ?= $(CURDIR)/$(BIN)/bench
ARGS      ?=

STATICCHECK_VERSION := v0.8.2
STATICCHECK := $(LOGGIA_TOOLS)/staticcheck-$(STATICCHECK_VERSION)

APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
APIDIFF := $(LOGGIA_TOOLS)/apidiff-$(APIDIFF_VERSION)

ACTIONLINT_VERSION := v1.7.12
ACTIONLINT := $(LOGGIA_TOOLS)/actionlint-$(ACTIONLINT_VERSION)

NFPM_VERSION := v2.48.0
NFPM := $(LOGGIA_TOOLS)/nfpm-$(NFPM_VERSION)

GOVULNCHECK_VERSION := v1.11.0
GOVULNCHECK := $(LOGGIA_TOOLS)/govulncheck-$(GOVULNCHECK_VERSION)

# make check covers what has changed since the branch left this revision.
BASE := main

FUZZTIME  ?= 10s
FUZZTOTAL ?= 6m
FUZZSEED  ?=

.PHONY: help build dist test-dist test test-repeat cover test-full test-clients test-clients-current test-terraform test-devices apidiff demo demo-full
.PHONY: simulate-calm simulate-liveness test-wan simulate-model simulate-stores test-simulation test-mounts build-race help-all bench profiles vulncheck check check-format
.PHONY: generate test-emulated docs manual lint fuzz faults faults-ci faults-sources linearizability pace test-bandwidth simulate planted test-mutation tools clean
.PHONY: test-compare qualify test-integration test-race test-s3 test-images gate-tools test-feed-clients test-hosts test-proxies test-windows lint-web test-browser
.PHONY: test-browser-clusters test-kubernetes test-systemd test-ceph test-providers test-keycloak test-power test-gray test-soak test-clients-dotnet test-boot
.DEFAULT_GOAL := help

##@ Build and try

MAIN_TARGETS := build demo dist docs manual clean check lint apidiff test test-integration test-race test-full cover qualify bench

help: ## the main targets
	@$(MAKE) --no-print-directory help-all | grep $(MAIN_TARGETS:%=-e '^  make % ')
	@printf '\nmake help-all lists all targets.\n'

help-all: ## all targets
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-20s %s\n", $$1, $$2 }' Makefile

build: ## build bin/loggia, a static binary
	@$(COMPILE) -ldflags '-w -X main.version=$(VERSION)' -o $(BIN)/ ./cmd/loggia

demo: build ## three regions on this machine: publish, delta, region loss, verified pull (IMAGE=file)
	@$(COMPILE) -o $(BIN)/ ./testing/demo
	@$(BIN)/demo -loggia $(LOGGIA_BIN) $(if $(IMAGE),-image "$$IMAGE")

demo-full: build ## the demo with Debian images and network namespaces (root; LOGGIA_STORE=minio)
	@scripts/setup.sh demo
	@scripts/images.sh - v1 v2
	@$(GO) run ./testing/demo -loggia $(LOGGIA_BIN) -namespaces -images $(LOGGIA_IMAGES) -store $(or $(LOGGIA_STORE),filesystem)

dist: $(NFPM) ## archives, deb, rpm, OCI image, Helm chart and SBOMs in bin/dist (TARGETS=linux/amd64 VERSION=1.2.3)
	@scripts/setup.sh dist
	@GO=$(GO) NFPM=$(NFPM) packaging/build.sh

manual: ## the manual as a static site with search, in bin/manual (needs micromamba, mamba or conda)
	@packaging/site.sh $(BIN)/manual

docs: ## regenerate the generated pages, the alerts' exclusions and the Helm chart's schema
	LOGGIA_GOLDEN=new $(GO) test -count=1 -run '^Test(ReferencePages|CompatibilityPage)$$' ./cmd/loggia/internal/root ./api/azure ./scripts/openapi ./node/health
	document=$$($(GO) run ./scripts/openapi) && printf '%s\n' "$$document" > docs/reference/openapi.json
	schema=$$($(GO) run ./scripts/galleryschema) && printf '%s\n' "$$schema" > docs/reference/gallery-file.schema.json
	schema=$$($(GO) run ./scripts/helmschema) && printf '%s\n' "$$schema" > packaging/helm/loggia/values.schema.json

generate: ## regenerate the assembly of the SHA-256 kernels
	assembly=$$($(GO) -C scripts/sha256lanes run .) && printf '%s\n' "$$assembly" > internal/digest/lanes_amd64.s

tools: $(NFPM) gate-tools ## install nfpm, the linters and the S3 servers in advance
	@$(GO) run ./scripts/s3install

gate-tools: $(STATICCHECK) $(APIDIFF) $(ACTIONLINT) web/node_modules
	@$(GO) run ./scripts/s3install versitygw

clean: ## remove what was built here
	rm -rf $(BIN)

##@ Checks

# testing/architecture holds the import rules. Vet also covers tagged files, so it has its own list of packages.
check: check-format ## format, import rules, and vet and quick tests of the changed packages and their direct importers (BASE=main)
	@$(GO) build -o $(BIN)/ ./scripts/changed ./scripts/testreport
	@packages=$$($(BIN)/changed -go $(GO) -base '$(BASE)' -tags $(ALL_TAGS) ./testing/architecture) && \
		echo vet $$packages && $(GO) vet -tags $(ALL_TAGS) $$packages
	@packages=$$($(BIN)/changed -go $(GO) -base '$(BASE)' ./testing/architecture) && echo test $$packages && set -o pipefail && \
		$(CACHED_TEST) $(QUICK_JOBS) "$$packages" $(TEST_FLAGS) -parallel $(QUICK_JOBS) 2>&1 | $(BIN)/testreport

check-format:
	@bad=$$(gofmt -l .); test -z "$$bad" || { echo "gofmt would change:"; echo "$$bad"; exit 1; }

lint: export GOGC := 300
lint: check-format $(STATICCHECK) $(ACTIONLINT) ## gofmt, vet and staticcheck, including tagged files; one step per statement; actionlint; generated assembly
	$(GO) vet -tags $(ALL_TAGS) ./...
	$(STATICCHECK) -tags $(ALL_TAGS) ./...
	$(GO) test -count=1 -vet=off -run '^TestStatementsDoOneThing$$' ./testing/architecture
	$(ACTIONLINT) .github/workflows/*.yml
	$(GO) -C scripts/sha256lanes vet .
	$(GO) -C scripts/sha256lanes run . | cmp - internal/digest/lanes_amd64.s || { echo "the assembly is stale: run make generate"; exit 1; }

lint-web: web/node_modules ## ESLint and tsc on the console
	cd web && npx --no eslint . && npx --no tsc

apidiff: $(APIDIFF) ## check the public Go packages for incompatible changes since the last release
	@scripts/apidiff.sh $(APIDIFF)

vulncheck: $(GOVULNCHECK) ## known vulnerabilities in the code that the binary calls, on each OS (needs the internet)
	for os in linux darwin windows; do GOOS=$$os $(GOVULNCHECK) $(ARGS) ./cmd/loggia || exit; done

qualify: ## run the sections of .ci/run and .ci/nightly that this code has not passed (root; MINUTES=120 SECTIONS='fuzz soak')
	@.ci/qualify '$(MINUTES)' $(SECTIONS)

##@ Tests

test: ## unit tests, and a publish, region loss and pull with the binary: need only Go and Git, no root
	@$(COMPILE) -o $(BIN)/testreport ./scripts/testreport
	@set -o pipefail; packages=$$($(GO) list ./... | grep -vxF $(INTEGRATION:%=-e %)) && \
		$(CACHED_TEST) $(QUICK_JOBS) "$$packages" $(TEST_FLAGS) -parallel $(QUICK_JOBS) -skip $(WALKS) 2>&1 | \
		$(BIN)/testreport -times $(BIN)/test-times.txt

test-integration: ## clusters of processes and in virtual time, data of earlier releases, and all commands: need only Go and Git
	@$(COMPILE) -o $(BIN)/testreport ./scripts/testreport
	@set -o pipefail; { \
		$(CACHED_TEST) 1 ./cmd/loggia/internal/root $(TEST_FLAGS) -run $(WALKS) & \
		$(CACHED_TEST) $(QUICK_JOBS) '$(INTEGRATION)' $(TEST_FLAGS) -parallel $(QUICK_JOBS); status=$$?; \
		wait $$! && exit $$status; \
	} 2>&1 | $(BIN)/testreport -times $(BIN)/test-integration-times.txt

test-repeat: ## the quick tests many times with new seeds, to find flaky ones (MINUTES=40 ROUNDS=20 PROCESS_ROUNDS=5 QUICK_TESTS=./...)
	@$(GO) build -o $(BIN)/testreport ./scripts/testreport
	@set -o pipefail; env -u LOGGIA_IMAGES GO=$(GO) scripts/test-repeat.sh $(QUICK_JOBS) '$(QUICK_TESTS)' \
		-test.timeout 20m -test.parallel $(QUICK_JOBS) 2>&1 | $(BIN)/testreport

cover: ## statement coverage of the quick tests per shipped package; fails below 75%
	@$(GO) build -o $(BIN)/testreport ./scripts/testreport
	@GO=$(GO) scripts/cover.sh $(CURDIR)/$(BIN)/cover $(GO_TEST) -p $(QUICK_JOBS) -parallel $(QUICK_JOBS) $(QUICK_TESTS)

build-race: ## compile what test-race runs, without running it
	@packages=$$(GO=$(GO) scripts/concurrent-packages.sh) && CGO_ENABLED=1 $(GO) list -race -export -test $$packages >/dev/null

test-race: ## the unit tests of the packages that start goroutines, with less data, under the race detector (RACE=all: of all)
	@scripts/setup.sh test
	@$(GO) build -o $(BIN)/testreport ./scripts/testreport
	@packages=$$(GO=$(GO) scripts/concurrent-packages.sh) && set -o pipefail && \
		CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(CACHED_TEST) $$(($(CPUS) + 1)) "$$packages" $(TEST_FLAGS) -race -short 2>&1 | \
		$(BIN)/testreport -times $(BIN)/test-race-times.txt

test-s3: ## the store contract, garbage collection and a cluster on one real S3 server
	@$(GO) run ./scripts/s3install versitygw
	@$(GO) build -o $(BIN)/testreport ./scripts/testreport
	@$(GO_TEST) -tags full -run '^TestRealServers$$/^versitygw$$|^Test(S3|Bucket|Buckets|ReloadStoreCredentials|Import)$$' ./blobstore/s3 ./blobstore/probe \
		./transfer/collect ./node/activity/destination ./node/controller/backup ./node/controller/importer ./testing/e2e 2>&1 | $(BIN)/testreport

test-full: ## all tests, with the race detector, real S3 servers and network namespaces (root; RACE=false)
	@scripts/setup.sh test
	@$(GO) run ./scripts/s3install
	@$(GO) build -o $(BIN)/testreport ./scripts/testreport
	@GO=$(GO) scripts/test-full.sh 2>&1 | $(BIN)/testreport

# Both binaries get the same version, because commands print it.
test-compare: build ## commands, requests, a Go program and a rolling upgrade beside the last release (needs the Git history)
	@source=$$(scripts/release-source.sh) && $(GO) -C "$$source" build -ldflags '-X main.version=$(VERSION)' -o $(LOGGIA_BIN)-release ./cmd/loggia && \
		$(GO) test -tags compare -count=1 -v -parallel 5 -timeout 25m ./testing/compat/lastrelease \
		-loggia $(LOGGIA_BIN) -released $(LOGGIA_BIN)-release -source "$$source" $(ARGS)

test-clients: build ## Azure's own clients (CLI, Python, Go, JavaScript), unmodified, against three regions
	@scripts/setup.sh test clients
	@scripts/clients.sh $(CACHE)/clients
	@LOGGIA_GOSDK=$(CACHE)/clients/gosdk NODE_PATH=$(CACHE)/clients/npm/node_modules $(GO) test -tags full,clients -count=1 -v -timeout 20m -run '^TestClients' ./testing/e2e

test-clients-current: ## the current Azure CLI, the Python and Java SDKs and Ansible, at pinned versions
	@scripts/setup.sh test
	@scripts/clients-current.sh $(CACHE)/clients-current
	@LOGGIA_CURRENT_CLIENTS=$(CACHE)/clients-current $(GO) test -tags full,clients -count=1 -v -timeout 30m -run '^TestCurrentClients$$' ./testing/e2e

test-clients-dotnet: ## the .NET SDK (LOGGIA_DOTNET_BUILD=folder or archive uses an existing build instead of NuGet)
	@scripts/setup.sh test
	@scripts/clients-dotnet.sh $(CACHE)/clients-dotnet
	@LOGGIA_DOTNET_CLIENT=$(CACHE)/clients-dotnet $(GO) test -tags full,clients -count=1 -v -timeout 15m -run '^TestDotnetClient$$' ./testing/e2e

test-feed-clients: ## skopeo, oras, crane, containerd, Incus, curl, urllib3, httpx, the OCI conformance suite and cosign (root)
	@scripts/setup.sh test
	@clients=$$(scripts/feed-clients.sh) && LOGGIA_FEED_CLIENTS=$$clients $(GO) test -tags full,clients -count=1 -v -timeout 10m -run '^(TestFeedClients|TestCosign)' ./testing/e2e

test-boot: ## loggia boot-test on sound and broken Debian images, and a rollout that it stops (root; ARGS='-run QEMURollout')
	@scripts/setup.sh test demo boot
	@images=$$(scripts/images.sh - guest) && LOGGIA_IMAGES=$$images \
		$(GO) test -tags full,boot -count=1 -v -parallel 2 -timeout 80m -run '^TestQEMU' ./testing/e2e $(ARGS)

test-hosts: build ## the agent on real platforms, killed at each step, and a VM that boots (root; ARGS='-run Incus')
	@scripts/setup.sh demo boot hosts
	@scripts/images.sh - boot
	@incus=$$(scripts/feed-clients.sh incus) && glance=$$(scripts/glance.sh) && LOGGIA_FEED_CLIENTS=$$incus LOGGIA_GLANCE=$$glance \
		$(GO) test -tags hosts -count=1 -v -timeout 60m ./testing/system/hosts -loggia $(LOGGIA_BIN) $(ARGS)

test-kubernetes: ## the Helm chart on a real kubelet (root)
test-systemd: ## the deb under systemd-nspawn, and the image under podman (root)
test-ceph: ## stores on Ceph RGW, and the RBD example
test-providers: ## a version's life on moto with Object Lock and encryption; the store contract under providers' rules
test-keycloak: ## logins on Keycloak, and transit keys on Vault
test-kubernetes test-systemd test-ceph test-providers test-keycloak: build
	@LOGGIA=$(LOGGIA_BIN) testing/services/$(@:test-%=%).sh

test-proxies: ## publish, pull, feeds, login and the console through nginx and HAProxy
	@scripts/setup.sh test
	$(GO) test -tags full -count=1 -v -timeout 15m -run '^TestProxies' ./testing/e2e

test-terraform: build ## the Terraform and Packer examples, with tools from conda-forge (slow)
	python3 testing/clients/terraform.py $(LOGGIA_BIN)

BROWSER_CLUSTERS := $(foreach name,balancer labels problems regions s3,web/test/$(name).test.js)
BROWSER_TESTS    := $(filter-out $(BROWSER_CLUSTERS),$(wildcard web/test/*.test.js))

test-browser-clusters: ## the web console with load balancers, a failing bucket, a stopped region, 16 regions and long names
	@$(GO) run ./scripts/s3install versitygw
	@$(MAKE) --no-print-directory test-browser BROWSER_TESTS='$(BROWSER_CLUSTERS)'

test-browser: build web/node_modules ## the web console in Chromium, with axe-core (SCREENSHOTS=dir)
	@scripts/setup.sh browser
	@$(GO) -C testing/harness/oidcop build -o $(CURDIR)/$(BIN)/oidcop .
	node --test --test-concurrency=2 --test-reporter=spec $(BROWSER_TESTS)

# The build for macOS only has to compile, so it skips optimization.
test-dist: ## build and check this platform's packages and the Helm chart; compile for macOS
	GOOS=darwin GOARCH=arm64 $(GO) build -gcflags='all=-N -l -dwarf=false' -ldflags=-w -o /dev/null ./cmd/loggia
	@scripts/setup.sh test-dist
	@$(MAKE) --no-print-directory dist TARGETS=linux/$$($(GO) env GOHOSTARCH)
	@packaging/check.sh

test-windows: build ## the client's tests and a release's life cycle with loggia.exe, under Wine 10 (root)
	@scripts/setup.sh windows
	@GO=$(GO) LOGGIA=$(LOGGIA_BIN) scripts/test-windows.sh

test-emulated: build ## the arm64 binary and each SHA-256 kernel beside the last release; the digest tests on older CPUs, in QEMU
	@GO=$(GO) LOGGIA=$(LOGGIA_BIN) testing/services/emulated.sh $(VARIANTS)

test-images: ## read Debian images as qemu-img converts them (root)
	@scripts/setup.sh demo
	@scripts/images.sh - v1 v2 qcow2 vhd
	$(GO) test -tags realimages -count=1 -run '^TestRealImages$$' ./diskformat

test-devices: ## pull to a real block device, and probe disks in use (root)
	@scripts/setup.sh test
	$(GO) test -tags full,devices -count=1 -v -run '^TestBlockDevice$$' ./transfer/pull ./internal/diskuse

test-mounts: build ## a version's life on sshfs, and pulls to an rclone mount (root)
	@LOGGIA=$(LOGGIA_BIN) testing/services/mounts.sh

fuzz: ## today's subset of the fuzz targets (FUZZTIME each, about FUZZTOTAL in all; FUZZSEED: a date)
	@scripts/setup.sh test
	@$(GO) run ./scripts/fuzz -time $(FUZZTIME) -total $(FUZZTOTAL) -seed "$(FUZZSEED)"

##@ Fault injection

SIMULATE := GO=$(GO) scripts/simulate.sh

simulate: simulate-model simulate-stores simulate-liveness simulate-calm ## simulate clusters in virtual time with new seeds, for an hour (MINUTES or N seeds of each kind)

simulate-model:
	@$(SIMULATE) $(or $(MINUTES),12) '^TestModel$$'

simulate-stores:
	@$(SIMULATE) $(or $(MINUTES),18) '^TestSilentFaults$$'
	@LOGGIA_TROUBLES=12 $(SIMULATE) $(or $(MINUTES),6) '^Test(NoFalseAlarms|RestoreOfAnyAge|RevertOfAnyNodes|WholeSystem)$$'

simulate-liveness:
	@$(GO) test -tags full -vet=off -count=1 -run '^TestLiveness.' ./testing/simulation
	@$(SIMULATE) $(or $(MINUTES),10) '^TestLiveness$$'

simulate-calm:
	@$(GO) test -tags full -vet=off -count=1 -run '^TestCalm.' ./testing/simulation
	@$(SIMULATE) $(or $(MINUTES),12) '^TestCalm$$'

# The seeds are fixed, so that a failure is most likely due to the change under test.
test-simulation: ## three seeds each of the reference model, of silent faults in stores and of liveness, four of ordinary days, and one of restores
	@$(GO) build -o $(BIN)/testreport ./scripts/testreport
	@set -o pipefail; LOGGIA_SEED=2 LOGGIA_SEEDS=3 $(GO_TEST) -tags full -run '^Test(Model|SilentFaults|Liveness.*)$$' ./testing/simulation 2>&1 | $(BIN)/testreport
	@set -o pipefail; LOGGIA_SEED=4 LOGGIA_SEEDS=4 $(GO_TEST) -tags full -run '^TestCalm' ./testing/simulation 2>&1 | $(BIN)/testreport
	@set -o pipefail; LOGGIA_SEED=2 LOGGIA_SEEDS=1 $(GO_TEST) -tags full -run '^TestRestoreOfAnyAge$$' ./testing/simulation 2>&1 | $(BIN)/testreport

planted: test-mutation
test-mutation: ## the tests must catch each injected bug (ARGS='-only claim', or -unbiased; alias: planted)
	@$(GO) run ./testing/mutation $(ARGS)

linearizability: build ## check 20 client histories under kill -9, SIGSTOP and partitions (root)
	@scripts/setup.sh test
	$(GO) test -tags full -count=1 -v -timeout 60m ./testing/system/linearizability -loggia $(LOGGIA_BIN) -histories 20 $(ARGS)

faults: build ## kill processes and partition the network, many times each
	@scripts/setup.sh demo
	@$(GO) run ./testing/system/faults -loggia $(LOGGIA_BIN) -json $(BENCH_OUT)/faults/faults.json $(ARGS)

faults-ci: build ## each kind of fault once
	@scripts/setup.sh demo
	@$(GO) run ./testing/system/faults -loggia $(LOGGIA_BIN) -once

faults-sources: build ## kill a source or the target of a replication with two sources
	@scripts/setup.sh demo
	@$(GO) run ./testing/system/faults -loggia $(LOGGIA_BIN) -only many-source,many-target $(ARGS)

# In its own mount namespace, even a killed test leaves no mounts or loop devices behind.
test-power: build ## cut the power of nodes and an agent under load (root; ARGS='-cuts 30')
	@scripts/setup.sh test
	$(GO) test -tags full -count=1 -v -timeout 60m -exec 'unshare --mount' ./testing/system/power -loggia $(LOGGIA_BIN) -cuts 9 $(ARGS)

test-gray: test-wan ## stalled links and failing stores, with MinIO and Prometheus: doctor and an alert must name each
	@scripts/setup.sh test
	@$(GO) run ./scripts/s3install minio
	$(GO) test -tags full,gray -count=1 -v -parallel 5 -timeout 20m -run '^TestGrayFailures$$' ./testing/e2e $(ARGS)

test-wan: build ## the first stage of test-gray: silent, closed and slow links between network namespaces (root)
	@scripts/setup.sh wan
	$(GO) test -tags gray -count=1 -v -timeout 15m ./testing/system/wan -loggia $(LOGGIA_BIN) $(ARGS)

test-soak: ## months of daily builds at a constant live size: nothing may grow (ARGS='-builds 3000')
	$(GO) test -tags full,soak -count=1 -v -timeout 0 -run '^TestSoak$$' ./testing/e2e $(ARGS)

pace: test-bandwidth
test-bandwidth: build ## check bandwidth limits against the kernel's counters (root; alias: pace)
	@$(GO) run ./testing/system/bandwidth -loggia $(LOGGIA_BIN)
	@$(GO) run ./testing/system/bandwidth -loggia $(LOGGIA_BIN) -rtt 20ms
	@$(GO) run ./testing/system/bandwidth -loggia $(LOGGIA_BIN) -rtt 20ms -deltas

##@ Benchmarks

NAME := # not from the environment, where WSL sets it to the host name
bench: ## run a benchmark (NAME=peers, flags in ARGS; NAME=list lists them)
	@GO=$(GO) LOGGIA=$(LOGGIA_BIN) BENCH_OUT=$(BENCH_OUT) STORE=$(STORE) scripts/bench.sh $(or $(NAME),throughput) $(ARGS)

bench-%:
	@$(MAKE) --no-print-directory bench NAME=$*

.PHONY: measure figures chart
measure: ## repeat the measurements of the performance page, which takes hours, and make figures (NAME='copies feeds': only these)
	@$(GO) run ./testing/bench/figures -measure $(NAME)

chart: figures
figures: ## generate the performance figures and the README's chart from the stored results (alias: chart)
	@$(GO) run ./testing/bench/figures

profiles: ## CPU, heap and blocking profiles of each job of the peers benchmark
	@$(MAKE) --no-print-directory bench NAME=peers ARGS='-profiles -tools loggia -jobs pull-v1,replicate-v2,pull-v2-with-v1,publish-rand $(ARGS)'

# Tools and dependencies

# One npm package ships Go files, which ./... would pick up.
web/node_modules: web/package-lock.json
	@scripts/setup.sh browser
	cd web && npm ci && find node_modules -name '*.go' -delete
	@touch $@

$(STATICCHECK):
	@echo "installing staticcheck $(STATICCHECK_VERSION) into $(LOGGIA_TOOLS)"
	@mkdir -p $(LOGGIA_TOOLS)
	@cd $(LOGGIA_TOOLS) && GOFLAGS= GOBIN=$(LOGGIA_TOOLS) $(GO) install honnef.co/go/tools/cmd/staticcheck@$(STATICCHECK_VERSION)
	@mv $(LOGGIA_TOOLS)/staticcheck $@

$(NFPM):
	@echo "installing nfpm $(NFPM_VERSION) into $(LOGGIA_TOOLS)"
	@GOBIN=$(LOGGIA_TOOLS) $(GO) install github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)
	@mv $(LOGGIA_TOOLS)/nfpm $@

$(APIDIFF):
	@echo "installing apidiff into $(LOGGIA_TOOLS)"
	@GOBIN=$(LOGGIA_TOOLS) $(GO) install golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)
	@mv $(LOGGIA_TOOLS)/apidiff $@

$(ACTIONLINT):
	@echo "installing actionlint into $(LOGGIA_TOOLS)"
	@GOBIN=$(LOGGIA_TOOLS) $(GO) install github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT_VERSION)
	@mv $(LOGGIA_TOOLS)/actionlint $@

$(GOVULNCHECK):
	@echo "installing govulncheck into $(LOGGIA_TOOLS)"
	@GOBIN=$(LOGGIA_TOOLS) $(GO) install golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION)
	@mv $(LOGGIA_TOOLS)/govulncheck $@
