# Two commands are all a newcomer needs: `make run` and `make test`. `make help` lists the rest.

export GOTOOLCHAIN = go1.27.3
# The program has no C in it. Everything but the race detector is compiled that way, with the same flags, and so once.
export CGO_ENABLED = 0

GO       ?= go
BIN      := bin/metaq
VERSION  ?= $(shell scripts/version)
LDFLAGS  := -s -w -X main.version=$(VERSION)
BUILD    := $(GO) build -ldflags '$(LDFLAGS)'
FUZZTIME ?= 60s
# yes: the official clients too where a JDK and Maven are present; no: without them
INTEROP  ?= yes
PLATFORMS ?= linux/amd64 linux/arm64

.DEFAULT_GOAL := help
.PHONY: help build install run test check format vet arch generated race interop bench fuzz lint dist clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "  make %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build bin/metaq
	$(BUILD) -o $(BIN) ./cmd/metaq

install: ## put metaq into Go's bin folder (~/go/bin unless GOBIN or GOPATH is set)
	$(GO) install -ldflags '$(LDFLAGS)' ./cmd/metaq

run: build ## build, then start the server with its data in ./data, on the usual ports, loopback only
	$(BIN) server --data ./data

test: check ## everything that must be green, official clients included where a JDK and Maven are present
	@INTEROP='$(INTEROP)' scripts/interop-if-possible

check: format arch generated race ## make test without the official clients

format:
	@scripts/format-check

vet: ## go vet alone; make test has it too
	$(GO) vet ./...

arch: # first and alone, since its messages explain what other tests would only trip over
	$(GO) test -count=1 ./internal/archtest

generated:
	@scripts/generated-check

# Histories that are played thousands of times, from a seed or with a power cut at each write: the race detector would make them seven times as slow
# and more, and other tests of their packages have it look at the same code. `make race HISTORIES=none` runs them with it.
HISTORIES := ADayOfAGroup|ThreeReplicas|IsCaught|PowerCutsAtEvery|SurvivePowerCuts|FoldsToTheSameViews
PLAYED_BY = $(sort $(dir $(shell grep -rlE 'func Test[A-Za-z0-9_]*($(HISTORIES))' --include='*_test.go' internal client message)))

# The detector needs C; by the tag Pebble does without, as in the program. Each package is vetted on the way.
race:
	CGO_ENABLED=1 $(GO) test -race -vet=all -tags pebblegozstd -skip '$(HISTORIES)' ./...
	$(GO) test -run '$(HISTORIES)' $(addprefix ./,$(PLAYED_BY))

interop: build ## official clients against bin/metaq (needs a JDK and Maven)
	test/interop/run

bench: build ## measure the figures of docs/performance.md (or run the comparison tool in the folder $PEERS)
	@scripts/bench

fuzz: ## run each fuzz target for FUZZTIME (60s)
	@FUZZTIME='$(FUZZTIME)' scripts/fuzz

lint: ## golangci-lint with .golangci.yml (built once from the tools module)
	$(GO) tool -modfile=tools/go.mod golangci-lint run ./...

dist: ## static binaries for PLATFORMS, packed, with checksums, in dist/
	@VERSION='$(VERSION)' PLATFORMS='$(PLATFORMS)' LDFLAGS='$(LDFLAGS)' scripts/dist

clean: ## remove what the targets above built (never ./data)
	rm -rf bin dist
