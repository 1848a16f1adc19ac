# Two commands are all a newcomer needs: `make run` and `make test`. `make help` lists the rest.

export GOTOOLCHAIN = go1.27.3
# The program has no C in it. Everything but the race detector is compiled that way, with the same flags, and so once.
export CGO_ENABLED = 0
# Tests and benchmarks must not act as whoever has run `metaq login`.
export METAQ_LOGIN_FILE = /dev/null
export GOFLAGS := $(shell scripts/goflags)

GO       ?= go
BIN      := bin/metaq
VERSION  ?= $(shell scripts/version)
LDFLAGS  := -s -w -X main.version=$(VERSION)
# The compiler optimizes the server by this profile of its processor time. PGO=off builds faster, and shares the cache with the tests.
PGO      ?= cmd/metaq/server.pgo
BUILD    := $(GO) build -pgo=$(PGO) -ldflags '$(LDFLAGS)'
FUZZTIME ?= 60s
SEED     := 1
MODULE   := github.com/metaqio/metaq
# The packages that a pattern lists, less WITHOUT: paths in the repository, with % for any text. archtest has a target of its own.
packages  = $(filter-out $(addprefix $(MODULE)/,internal/testing/archtest $(WITHOUT)),$(shell GOTOOLCHAIN=$(GOTOOLCHAIN) $(GO) list -e $1))
# What make race looks at; "work" is every package of the modules in go.work.
PACKAGES ?= work
# A pattern of tests that test-slow and race leave out.
SKIP     :=
# Many tests wait for elections and timers, so one package more runs than there are processors.
TEST      = $(GO) test -vet=off -timeout 30m -p $$(($$(getconf _NPROCESSORS_ONLN) + 1))
PLATFORMS ?= linux/amd64 linux/arm64 darwin/arm64 windows/amd64
# All files of a release have the time of its commit.
COMMITTED  = $(shell git log -1 --no-show-signature --format=%ct)

.DEFAULT_GOAL := help
.PHONY: help build install run test test-slow portable check format vet arch generated race interop torture torture-simulated torture-processes bench compare compare-main profile fuzz lint vulnerabilities site tidy dist clean always

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build bin/metaq
	$(BUILD) -o $(BIN) ./cmd/metaq

install: ## put metaq into Go's bin folder (~/go/bin unless GOBIN or GOPATH is set)
	$(GO) install -pgo=$(PGO) -ldflags '$(LDFLAGS)' ./cmd/metaq

run: build ## build, then start the server with its data in ./data, on the usual ports, loopback only; ARGS adds flags
	$(BIN) server --data ./data --kafka-port 9092 --amqp-port 5672 --stomp-port 61613 $(ARGS)

# Histories that are played thousands of times, from a seed or with a power cut at each write. Other tests of their packages cover the same code.
HISTORIES := ADayOfAGroup|ThreeReplicas|IsCaught|PowerCutsAtEvery|SurvivePowerCuts|FoldsToTheSameViews
# These play the scenarios of package conformance again in further set-ups.
SETUPS := TestScenarios$$/goroutines|TestScenariosOnAReplicatedShard|TestScenariosThroughAFollower|TestToyProtocol
# These try each guard, control, route, command or reader.
MATRICES := TheMatrixOfGuards|NoWayReads|NoWaySetsATrusted|TheMatrixOfConnections|EachControlActsOrSaysThatItCannot|EveryRouteIsGuarded|NothingShowsASecret|AGuessGetsTheRightForm|EveryKeywordIsChecked|EveryReaderGetsThePacked
MATRICES := $(MATRICES)|CommandsNeedOnlyTheDocumentedRules|CommandsAndTheAPIGiveTheSame|DocumentedCommandsParse|EachChangeOfShape|NoClientSendsASecret
# These try every state, byte, write or button.
EXHAUSTIVE := TheRulesNeverSkip|AnyDamagedByteIsSurvived|ViewsAreFoldedAgainAsTheyWere|TheViewIsAListOfMessages|NoButtonCanOnlyRefuse|C002FramesCutAtEveryByte|PowerCutAtAnyPoint|EachWayMeetsEachChange
# make test leaves all these to make test-slow, and by -short also the clusters of internal/server.
SLOW    := $(HISTORIES)|$(SETUPS)|$(MATRICES)|$(EXHAUSTIVE)
SLOW_IN  = $(filter-out ./internal/server/,$(sort $(dir $(shell grep -rlE --include='*_test.go' '^func [[:alnum:]_]*($(SLOW))' ./*_test.go ./client ./cmd ./internal ./message ./metaqtest))))

test: format arch ## formatting, architecture rules and the quick tests of every package of the main module (needs only Go)
	@$(TEST) -short -skip '$(SLOW)' $(call packages,./...)

# The longest packages start first.
test-slow: generated ## generated files, the tests that make test leaves out, and the other modules: real processes, database drivers, examples
	@$(TEST) -run '$(SLOW)' -skip '$(SKIP)' $(SLOW_IN)
	@java=$$(test/interop/run classpath) && METAQ_JAVA_CLASSPATH=$$java $(TEST) -skip '$(SKIP)' $(call packages,./test/ops ./test/cluster ./internal/server ./test/... ./examples/...)

check: test test-slow ## both

# The packages that have code of their own for other systems, and two that run a whole server.
PORTABLE = . ./metaqtest $(shell grep -rl --include='*.go' '^//go:build.*portable' internal | sed 's,\(.*\)/.*,./\1,' | sort -u)

portable: ## test, on Linux, the code that macOS and Windows use
	$(GO) test -vet=off -timeout 5m -tags portable -skip '$(HISTORIES)' $(PORTABLE)

format:
	@scripts/format-check

vet: ## go vet alone; make lint has it too
	$(GO) vet work

arch: # first and alone, since its messages explain what other tests would only trip over
	$(GO) test -vet=off -count=1 ./internal/testing/archtest

generated:
	@scripts/generated-check

# The detector makes the histories seven times as slow and more; `make race HISTORIES=none` runs them too.
# The detector needs C; by the tag Pebble does without, as in the program.
race: ## the Go tests with the race detector (needs a C compiler)
	@GORACE=atexit_sleep_ms=0 CGO_ENABLED=1 $(TEST) -race -tags pebblegozstd -skip '$(HISTORIES)$(SKIP:%=|%)' $(call packages,$(PACKAGES))

interop: build ## official clients against bin/metaq (needs a JDK, Maven, Python and Node.js)
	test/interop/run

# The real processes mostly wait, and the simulation gets the processor time that they leave.
torture: ## all features together under faults: the next two targets side by side
	@$(MAKE) --keep-going --jobs=2 torture-processes torture-simulated

torture-simulated: ## a series of 200 simulated seeds, from SEED (1) on
	nice -n 19 test/sim/run -v -run AllFeatures -seed $(SEED) -torture 200 -repeat 5

torture-processes: build ## 30 minutes on real processes, which begin with the last release (needs Linux, iproute2, nftables, a JDK, Maven and the git history)
	previous=$$(scripts/released) && METAQ_PREVIOUS_BIN=$$previous METAQ_BIN=$(CURDIR)/$(BIN) test/torture/run -seed 102 -time 30m -with 'Java,retention,Kafka transaction,Kafka loop'

bench: build ## run the loads of metaq bench suite, and measure the footprint of docs/reference/costs.md
	@scripts/figures $(BENCH_ARGS)

compare: build ## measure MetaQ, Kafka, NATS, Redis, RabbitMQ and Apache RocketMQ in turns; ARGS=-h lists the flags
	GOWORK=off $(GO) -C test/compare build -o ../../bin/
	@bin/compare $(ARGS)

compare-main: ## the main goals against Kafka and an early release, in about 15 minutes; ARGS='-rounds 5' takes 24
	$(MAKE) compare ARGS="-goals main -sustained 4s -duration 2s -warm 8s -baseline $$(scripts/released 52fa6c68) $(ARGS)"

profile: ## record the profile for PGO again, after changes to the paths of sends and pulls
	$(MAKE) build PGO=off
	@dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && cp $(BIN) "$$dir" && GOWORK=off $(GO) -C test/compare build -o "$$dir" && \
	"$$dir/compare" -metaq "$$dir/metaq" -json "$$dir/runs" -profiles "$$dir" -rounds 1 -sustained 2s -duration 2s -size 100 \
		-loads together,together-100,together-1k,connections -targets classic-async,metaq-async,kafka-async >/dev/null && \
	$(GO) tool pprof -proto "$$dir"/*.pprof >cmd/metaq/server.pgo

fuzz: ## run each fuzz target for FUZZTIME (60s)
	@FUZZTIME='$(FUZZTIME)' scripts/fuzz

lint: ## golangci-lint with .golangci.yml (built once from the tools module)
	GOWORK=off $(GO) -C tools build -o ../bin/ tool
	bin/golangci-lint run $$($(GO) list -m -f '{{.Dir}}/...')
	cd tools/dist && GOWORK=off ../../bin/golangci-lint run
	cd test/compare && GOWORK=off ../../bin/golangci-lint run

vulnerabilities: ## look up the product's dependencies in Go's database of known faults (needs the internet)
	GOWORK=off $(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

site: ## build the manual into site/, with search (needs Python)
	scripts/site

tidy: ## go mod tidy in each module of go.work, and in test/compare
	$(GO) list -m -f '{{.Dir}}' | xargs -I{} $(GO) -C {} mod tidy
	GOWORK=off $(GO) -C test/compare mod tidy

dist: build bin/dist bin/java $(PLATFORMS:%=bin/%/metaq) ## a release in dist/: archives, packages and images for PLATFORMS, the chart and the Java libraries (needs git, a JDK 25 and Maven)
	rm -rf dist
	bin/dist -version '$(VERSION)' -time $(COMMITTED) -java bin/java $(foreach p,$(PLATFORMS),$(p)=bin/$(p)/metaq)

bin/dist: always
	GOWORK=off $(GO) -C tools/dist build -o ../../$@

bin/java: always
	rm -rf $@
	sdk/java/dist $(firstword $(subst +, ,$(VERSION))) $@ --quiet -Dproject.build.outputTimestamp=$(COMMITTED)

# The program has the libraries that go.mod names, and nothing of the builder's settings or of the state of the clone.
bin/%/metaq: always
	GOFLAGS=$$(GOFLAGS=-buildvcs=false scripts/goflags) GOWORK=off GOAMD64=v1 GOARM64=v8.0 GOOS=$(*D) GOARCH=$(*F) $(BUILD) -o $@ ./cmd/metaq

clean: ## remove what the targets above built (never ./data)
	rm -rf bin dist
