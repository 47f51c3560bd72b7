# "make" lists the targets with their descriptions.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# All targets compile with the same settings, so that they share Go's build cache.
export CGO_ENABLED := 0
export GOFLAGS += -trimpath
GO ?= go
BIN := bin/cube
LDFLAGS := -s -w
PKGS ?= ./...
UI_PACKAGES := website/ui/node_modules/.package-lock.json

.PHONY: help
help: ## show this help
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/cube
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN) .

.PHONY: cross
cross: PLATFORMS ?= darwin/arm64 windows/amd64
cross: ## build the command line, without the agent, for macOS and Windows
	for platform in $(PLATFORMS); do \
		GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build -ldflags '$(LDFLAGS)' -o bin/$$platform/ .; \
	done

.PHONY: release
release: ## build packages, archives and images into bin/release, twice: VERSION=1.2.0 PLATFORMS=linux/amd64
	$(GO) run ./internal/release $(if $(VERSION),-version '$(VERSION)') $(if $(PLATFORMS),-platforms '$(PLATFORMS)')

.PHONY: dev
dev: build ## build and run a single agent (cube agent -dev)
	$(BIN) agent -dev

.PHONY: test
test: test-go test-ui ## run all tests; installs Docker and Chromium if necessary

.PHONY: test-go
test-go: docker ## run the Go tests, or some: PKGS=./fsm
	@./.ci/rclone
	@./.ci/rsyslog
	@./.ci/prometheus
	$(GO) test -timeout 70m $(PKGS)

.PHONY: test-ui
test-ui: build docker $(UI_PACKAGES) ## run the browser tests
	@./.ci/browser
	cd website/ui && node --test --test-concurrency=1 --test-reporter=spec tests/*.test.mjs

.PHONY: test-packages
test-packages: docker ## install, upgrade and remove the packages in containers that run systemd
	@./.ci/package-machine
	$(GO) test -tags packages -count=1 -timeout 30m ./internal/release

.PHONY: test-long
test-long: docker ## run at full size the tests that CI shortens; needs an idle machine and 15 GB of free disk space
	$(GO) test -count=1 -timeout 90m ./internal/cubetest -v -full \
		-run '^(TestRevertAfterAMonth|TestReplacingInstancesAddsNoSeries)$$'
	$(GO) test -count=1 -timeout 60m ./internal/e2e -v -full \
		-run '^(TestResumeImagePush|TestBadImagesAreRefused|TestShipCode|TestRollingUpgrade)$$'

.PHONY: test-engines
test-engines: build docker ## build and run images on several versions of Docker and Podman
	@./.ci/engine-machines
	$(GO) test -tags engines -count=1 -timeout 40m -v ./internal/engines -cube $(abspath $(BIN))

.PHONY: ui
ui: $(UI_PACKAGES) ## format the web UI's source and build it into website/dist
	cd website/ui && npm run --silent format && npm run --silent build

$(UI_PACKAGES): website/ui/package-lock.json
	@command -v npm >/dev/null || { echo "This target needs Node.js 20.19 or later, with npm." >&2; exit 1; }
	cd website/ui && npm ci --no-audit --no-fund

# This skips a test with a time limit that is too short for the race detector, and internal/e2e, which builds its own binary.
.PHONY: test-race
test-race: docker ## run the tests under the race detector
	@./.ci/rclone
	@./.ci/rsyslog
	CGO_ENABLED=1 $(GO) test -race -timeout 70m -skip TestHostileText $$($(GO) list ./... | grep -v /internal/e2e)

.PHONY: check
check: check-ui ## check formatting, vet and the structure of the code
	@unformatted=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$unformatted" ]; then echo "run gofmt -w on: $$unformatted"; exit 1; fi
	$(GO) vet -tags packages,engines ./...
	$(GO) test ./internal/floors

.PHONY: check-ui
check-ui: $(UI_PACKAGES) # check the web UI's types and formatting, and that website/dist is up to date
	cd website/ui && npm run --silent check && npx vite build --logLevel warn --outDir ../../bin/dist
	@# Compare the uncompressed files, because different versions of gzip may produce different bytes.
	@rm -rf bin/committed; cp -R website/dist bin/committed; gzip -dr bin/committed/assets
	@diff -rq bin/dist bin/committed || { echo "website/dist is out of date: run make ui" >&2; exit 1; }

SCENARIOS ?= agent c1m c100k churn nodeloss reconnect idle watch restart failover oneshot edge

.PHONY: bench
bench: build docker ## run the benchmarks of website/docs/performance.md (25 minutes), or some: SCENARIOS="c1m idle"
	$(if $(filter edge,$(SCENARIOS)),./.ci/bench-tools)
	$(GO) build -o bin/bench ./internal/bench
	@for scenario in $(SCENARIOS); do bin/bench $$scenario -cube $(BIN) || exit; echo; done

.PHONY: ratios
ratios: build ## run small benchmarks, which fail if a ratio exceeds its limit
	$(GO) run ./internal/bench ci -cube $(BIN)

.PHONY: size
size: build ## fail if the binary exceeds 40 MB, or the web UI's files exceed 1.5 MB
	@binary=$$(wc -c <$(BIN)); ui=$$(find website/dist -type f -exec gzip -dcf {} + | wc -c); \
		echo "binary: $$binary bytes, web UI: $$ui bytes"; [ $$binary -le 40000000 ] && [ $$ui -le 1500000 ] || \
		{ echo "Over the limit. See 'Size of the binary' in website/docs/architecture.md." >&2; exit 1; }

.PHONY: quickstart
quickstart: build ## build Cube, start an agent and run an example task
	./.ci/quickstart $(BIN)

.PHONY: docker
docker: # install and start Docker if necessary
	@./.ci/docker

.PHONY: clean
clean: ## delete the built files
	rm -rf bin
