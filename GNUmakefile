# "make" lists the targets with their descriptions.
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# Without this tag, some libraries use the older module armon/go-metrics, and Cube would not see their metrics.
TAGS := -tags hashicorpmetrics
GO ?= go
BIN := bin/cube
LDFLAGS := -s -w
PKGS ?= ./...

.PHONY: help
help: ## show this help
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/cube
	CGO_ENABLED=0 $(GO) build $(TAGS) -trimpath -ldflags '$(LDFLAGS)' -o $(BIN) .

PLATFORMS ?= darwin/arm64 windows/amd64

.PHONY: cross
cross: ## build the command line, without the agent, for macOS and Windows
	for platform in $(PLATFORMS); do \
		CGO_ENABLED=0 GOOS=$${platform%/*} GOARCH=$${platform#*/} \
			$(GO) build $(TAGS) -trimpath -ldflags '$(LDFLAGS)' -o bin/$$platform/ .; \
	done

.PHONY: dev
dev: build ## build and run a single agent (cube agent -dev)
	$(BIN) agent -dev

.PHONY: test
test: docker ## run all tests; installs and starts Docker if necessary
	$(GO) vet $(TAGS) ./...
	$(GO) test $(TAGS) -timeout 60m $(PKGS)

# This skips a test with a time limit that is too short for the race detector, and internal/e2e, which builds its own binary.
.PHONY: test-race
test-race: docker ## run the tests under the race detector
	$(GO) test $(TAGS) -race -skip TestHostileText $$($(GO) list ./... | grep -v /internal/e2e)

.PHONY: check
check: ## check formatting, vet and the structure of the code
	@unformatted=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$unformatted" ]; then echo "run gofmt -w on: $$unformatted"; exit 1; fi
	$(GO) vet $(TAGS) ./...
	$(GO) test $(TAGS) ./internal/floors

SCENARIOS ?= agent c1m c100k churn nodeloss reconnect idle watch restart failover oneshot edge

.PHONY: bench
bench: build docker ## run the benchmarks of website/docs/performance.md (25 minutes), or some: SCENARIOS="c1m idle"
	$(if $(filter edge,$(SCENARIOS)),./.ci/bench-tools)
	$(GO) build $(TAGS) -o bin/bench ./internal/bench
	@for scenario in $(SCENARIOS); do bin/bench $$scenario -cube $(BIN) || exit; echo; done

.PHONY: ratios
ratios: build ## run small benchmarks, which fail if a ratio exceeds its limit
	$(GO) run $(TAGS) ./internal/bench ci -cube $(BIN)

.PHONY: quickstart
quickstart: build ## build Cube, start an agent and run an example task
	./.ci/quickstart $(BIN)

.PHONY: docker
docker: # install and start Docker if necessary
	@./.ci/docker

.PHONY: clean
clean: ## delete the built files
	rm -rf bin
