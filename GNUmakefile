# "make" lists the targets with their descriptions.
.SHELLFLAGS := -euc
.DEFAULT_GOAL := help

# All targets compile with the same settings, so that they share Go's build cache.
export CGO_ENABLED := 0
# The binaries are stripped, so the compiler needn't write debug information.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# Property tests get a fixed seed, so that a change only fails because of what it changes.
export RAPID_SEED ?= 1
GO ?= go
# Less garbage collection saves a fifth of the time. Benchmarks and end-to-end tests measure memory, so they go without.
FAST_GO := GOGC=400 $(GO)
BIN := bin/cube
LDFLAGS := -s -w
# Go starts packages in the given order, so the slowest come first.
SLOWEST := ./internal/test/cubetest ./command ./api/rest
# The tests of the benchmark programs link and start Cube several more times, so they are part of test-all.
PKGS ?= $(SLOWEST) $$($(GO) list ./... | grep -v ^cube/internal/tools/bench)
# Many tests wait for timers or processes, so run two packages on each core. 'make check' runs vet.
TEST_TIMEOUT := 60m
TEST := $(FAST_GO) test -vet=off -timeout $(TEST_TIMEOUT) -p $(shell expr 2 \* $$(nproc 2>/dev/null || echo 2))
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
HAS_COMPOSE := .ci/compose version >/dev/null 2>&1
UI_PACKAGES := website/ui/node_modules/.package-lock.json

.PHONY: help
help: ## show this help
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: quickstart
quickstart: build ## build Cube, start an agent, run an example task and stop again
	@$(GO) run ./internal/tools/quickstart $(BIN)

.PHONY: test
test: ## run the quick tests, which need no privileges and no other program, or some: PKGS=./fsm
	@echo "Testing. The slowest package starts first, so results can take minutes to appear. Later runs only repeat what an edit affects."
	@trap 'echo "Left out: slow tests, and those that need root, Docker or a browser. To run them, as root: make test-all"' EXIT; \
		$(TEST) -short $(PKGS)

.PHONY: test-all
test-all: tools ## also run the slow tests, and those with Docker and a browser; needs root, installs packages
	@$(MAKE) --no-print-directory --keep-going test test-slow test-bench integration browser

.PHONY: test-slow
test-slow: ## run what 'make test' leaves out or shortens to save time
	@found=$$(.ci/find-tests Test internal/test/tier 'tier[.]Slow[(]' && .ci/find-tests Test '"pgregory.net/rapid"'); \
		$(TEST) -count=1 -run "^($$(echo "$$found" | cut -d' ' -f2 | paste -sd'|'))\$$" $(SLOWEST) $$(echo "$$found" | cut -d' ' -f1)

.PHONY: test-bench
test-bench:
	$(TEST) -count=1 ./internal/tools/bench/...

.PHONY: test-long
test-long: ## search for faults; needs root, an idle machine, 15 GB of disk space and hours. Or some: PARTS="searches fuzz"
	@.ci/long $(PARTS)

.PHONY: test-kernel
test-kernel: ## test the tunnel and the firewall rules on Debian's kernel, in an emulated machine; needs root, installs packages
	@.ci/install qemu-system-x86_64:qemu-system-x86 cpio:cpio depmod:kmod debootstrap:debootstrap
	.ci/kernel-machine

# The tests of these packages compute in one goroutine. Under the race detector, they take minutes and can't find a race.
SEQUENTIAL := fsm|jobspec|scheduler|internal/(test/lifecycle|test/floors|tools/bench/packing)

.PHONY: test-race
test-race: ## run the concurrent tests under the race detector; needs a C compiler
	@# The reverse order starts internal/test/cubetest early. It takes as long as all the others together.
	@# The timers of a synctest bubble share one context in the detector, which crashes if two threads fire them at once
	@# (Go issue 78156). It finds races by missing synchronization, so one thread will do.
	CGO_ENABLED=1 $(TEST) -count=1 -race -cpu 1 $$($(GO) list $(PKGS) | grep -vE '^cube/($(SEQUENTIAL)$(EXCEPT:%=|%))(/|$$)' | sort -r)

# The parts of test-all. Of the Go tests, they only run those in tagged files.
.PHONY: tools integration browser
tools:
	@.ci/install debootstrap:debootstrap runc:runc javac:default-jdk-headless qemu-system-x86_64:qemu-system-x86 \
		qemu-img:qemu-utils syslinux:syslinux mcopy:mtools cpio:cpio depmod:kmod pgrep:procps busybox:busybox-static \
		mkfs.ext4:e2fsprogs $(TOOLS)
	@.ci/example-images
	@.ci/postgres-images 18
	@.ci/guest-disk

integration:
	@.ci/has-rclone || echo "Left out: the S3 tests. They need rclone 1.65 or later: https://rclone.org/install/"
	@$(HAS_COMPOSE) || echo "Left out: the comparison with Docker Compose. It needs Compose 2 or later."
	@tags=integration$$(.ci/has-rclone && echo ,rclone || true)$$($(HAS_COMPOSE) && echo ,compose || true); \
		found=$$(.ci/find-tests Test '^//go:build (integration|rclone)'); \
		$(GO) test -vet=off -tags $$tags -count=1 -timeout 60m -run "^($$(echo "$$found" | cut -d' ' -f2 | paste -sd'|'))\$$" \
		./internal/test/e2e $$(echo "$$found" | cut -d' ' -f1)

BROWSER_TESTS ?= tests

browser: build $(UI_PACKAGES)
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./internal/test/nonetlink
	cd website/ui && node --test --test-concurrency=2 --test-reporter=spec $(BROWSER_TESTS)/*.test.mjs

.PHONY: build
build: ## build bin/cube
	@[ -e $(BIN) ] || echo "Building Cube. The first build takes a few minutes."
	$(FAST_GO) build -ldflags '$(LDFLAGS)' -o $(BIN) .

.PHONY: generate
generate: ## update the state machine's checksums and golden files, openapi.json, and the generated parts of the docs
	@# fsm embeds the checksums that it generates. If it didn't come first, all that imports it would compile twice.
	$(FAST_GO) generate ./fsm ./...

.PHONY: counts
counts: ## update what work costs in internal/test/cost/counts.txt; the second half needs root, installs packages
	$(GO) test -vet=off ./internal/test/cubetest -run '^TestCost$$' -rewrite
	@.ci/install
	$(GO) test -vet=off -tags integration ./internal/test/e2e -run '^TestCost$$' -rewrite

.PHONY: cross
cross: PLATFORMS ?= darwin/arm64 windows/amd64
cross: ## build the command line, without the agent, for macOS and Windows
	for platform in $(PLATFORMS); do \
		GOOS=$${platform%/*} GOARCH=$${platform#*/} $(FAST_GO) build -ldflags '$(LDFLAGS)' -o bin/$$platform/ .; \
	done

.PHONY: package
package: ARCH ?= amd64
package: ## build bin/cube, and beside it the package that 'cube install' sends: ARCH="amd64 arm64"
	$(FAST_GO) run ./internal/tools/release -quick '$(ARCH)' -out bin

.PHONY: release
release: ## build packages, archives and images into bin/release, twice: VERSION=1.2.0 PLATFORMS=linux/amd64
	$(GO) run ./internal/tools/release $(if $(VERSION),-version '$(VERSION)') $(if $(PLATFORMS),-platforms '$(PLATFORMS)')

.PHONY: dev
dev: build ## build and run a single agent (cube agent -dev)
	$(BIN) agent -dev

.PHONY: ui
ui: $(UI_PACKAGES) ## format the web UI's source and build it into website/dist
	cd website/ui && npm run --silent format && npm run --silent build

$(UI_PACKAGES): website/ui/package-lock.json
	@printf '%s\n' v26 "$$(node --version)" | sort -CV && command -v npm >/dev/null || \
		{ echo "The web UI needs Node.js 26 or later, with npm: https://nodejs.org/en/download" >&2; exit 1; }
	cd website/ui && npm ci --no-audit --no-fund

.PHONY: check check-source check-vet check-static
check: check-source check-ui check-vet check-static ## check formatting, structure and the web UI, and run vet and staticcheck

check-source:
	@status=0; $(TEST) ./internal/test/floors || status=1; unformatted=$$(gofmt -l $$(git ls-files '*.go')); \
		if [ -n "$$unformatted" ]; then echo "run gofmt -w on: $$unformatted"; exit 1; fi; exit $$status

check-vet:
	$(FAST_GO) vet -tags integration,rclone,compose,long ./...
	for tags in integration integration,rclone,compose integration,long; do $(FAST_GO) vet -tags $$tags ./internal/test/e2e; done
	@# The race detector's build leaves out the tagged files of this package. Compiling it that way takes minutes.
	$(FAST_GO) vet $$(grep -L '^//go:build' internal/test/cubetest/*.go)

check-static:
	GOGC=200 $(GO) run $(STATICCHECK) -tags integration,rclone,compose,long ./...

.PHONY: check-ui
check-ui: $(UI_PACKAGES) # check the web UI's types, formatting and lint rules, and that website/dist is up to date
	cd website/ui && npm run --silent check && npm run --silent lint
	cd website/ui && npx vite build --logLevel warn --outDir ../../bin/dist
	@# Compare the uncompressed files, because different versions of gzip may produce different bytes.
	@rm -rf bin/committed; cp -R website/dist bin/committed; gzip -dr bin/committed/assets
	@diff -rq bin/dist bin/committed || { echo "website/dist is out of date: run make ui" >&2; exit 1; }

SCENARIOS ?= deploy waits containers recovery postgres backups footprint edge c1m c100k churn sizes nodeloss reconnect idle \
	restart framework

.PHONY: bench
bench: build ## run the benchmarks of website/docs/internals/performance.md (an hour; needs Docker), or some: SCENARIOS="c1m idle"
	$(if $(filter deploy waits postgres backups recovery footprint,$(SCENARIOS)),$(MAKE) --no-print-directory tools TOOLS=rsync:rsync)
	$(if $(filter edge,$(SCENARIOS)),./.ci/bench-tools)
	$(GO) build -o bin/bench ./internal/tools/bench
	@trap 'exit 130' INT; failed=; \
		for scenario in $(SCENARIOS); do bin/bench $$scenario -cube $(BIN) || failed="$$failed $$scenario"; echo; done; \
		[ -z "$$failed" ] || { echo "Failed scenarios:$$failed" >&2; exit 1; }

.PHONY: recording
recording: ## make the README's recording from a real run; needs root, installs packages
	@$(MAKE) --no-print-directory tools TOOLS='docker-registry:docker-registry termtosvg:termtosvg'
	@.ci/postgres-images && .ci/package-machine bare
	$(GO) test -vet=off -count=1 -timeout 30m -tags integration,rclone,long ./internal/test/e2e -run '^TestFrontPage$$' \
		-record-to $(CURDIR)/website/recording.svg

.PHONY: ratios
ratios: build ## run small benchmarks, which fail if a ratio exceeds its limit; needs root and Docker
	$(GO) run ./internal/tools/bench ci -cube $(BIN)

.PHONY: size
size: build ## report the size of the binary, and fail if the web UI's files exceed 1.5 MB
	@binary=$$(wc -c <$(BIN)); ui=$$(find website/dist -type f -exec gzip -dcf {} + | wc -c); \
		echo "binary: $$binary bytes, web UI: $$ui bytes"; [ $$ui -le 1500000 ] || \
		{ echo "The web UI is over its limit. See website/ui/DESIGN.md." >&2; exit 1; }

.PHONY: clean
clean: ## delete the built files
	rm -rf bin
