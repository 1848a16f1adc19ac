package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var (
	binary    = flag.String("server", "", "the server's program")
	state     = flag.String("state", "", "folder with the launchers LANGUAGE/driver and LANGUAGE/hello; data and logs go there too")
	only      = flag.String("only", "", "names of scenarios, languages or proxies, separated by commas")
	balancers = flag.String("balancers", "", "folder with the configurations of nginx and HAProxy")
	long      = flag.Bool("long", false, "run the scenarios on three nodes too, directly and behind each proxy, and kill leaders for two minutes")

	passed, failed, skipped atomic.Int32
)

// limit is how long a scenario may take on a crowded machine.
const limit = 3 * time.Minute

// definition is a scenario, which runs once for each language.
type definition struct {
	name  string
	run   func(*scenario)
	needs []feature
}

var definitions = []definition{
	{"example", example, nil},
	{"send-sync", func(s *scenario) { sendMany(s, false) }, nil},
	{"send-async", func(s *scenario) { sendMany(s, true) }, []feature{asyncSend}},
	{"fields-from-grpc", fieldsFromGRPC, nil},
	{"fields-from-classic", fieldsFromClassic, nil},
	{"compressed", compressed, nil},
	{"tags", func(s *scenario) { filtered(s, command{Filter: "paid || 已发货"}, "paid", "已发货") }, nil},
	{"sql", func(s *scenario) {
		filtered(s, command{Filter: "total > 10 AND TAGS <> 'paid'", SQL: true}, "已发货", "lost")
	}, nil},
	{"invisible", invisible, []feature{changeInvisible}},
	{"retry", retry, []feature{pushConsumer}},
	{"fifo-simple", fifoSimple, nil},
	{"fifo-push", fifoPush, []feature{pushConsumer}},
	{"fifo-first-use", fifoOnFirstUse, []feature{pushConsumer}},
	{"delay", delay, nil},
	{"recall", recalled, []feature{recall}},
	{"transactions", transactions, nil},
	{"priority", prioritized, []feature{priority}},
	{"lite", lite, []feature{liteConsumer}},
	{"transport", transport, nil},
	{"credentials", credentials, nil},
	{"thread-dump", threads, []feature{threadDump}},
	{"verify", verified, []feature{verify}},
	{"mixed-topic", mixedTopic, nil},
	{"mixed-group", mixedGroup, nil},
	{"move-after-stop", moveAfterStop, nil},
	{"move-by-pop", moveByPop, nil},
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	languages = slices.DeleteFunc(languages, func(l language) bool {
		_, err := os.Stat(filepath.Join(*state, l.name))
		return err != nil
	})
	if some := slices.DeleteFunc(slices.Clone(languages), func(l language) bool { return !named(l.name) }); len(some) > 0 {
		languages = some
	}
	failingOver := named("failover")
	if some := slices.DeleteFunc(slices.Clone(definitions), func(d definition) bool { return !named(d.name) }); len(some) > 0 || failingOver {
		definitions = some
	} else {
		failingOver = !slices.ContainsFunc(proxies, func(p proxy) bool { return named(p.name) })
	}
	if len(definitions) > 0 {
		runSetUps(ctx)
	}
	if failingOver {
		runFailover(ctx)
	}
	fmt.Fprintf(os.Stdout, "-- grpc: %d skipped\n%d passed, %d failed\n", skipped.Load(), passed.Load(), failed.Load())
	if failed.Load() > 0 {
		os.Exit(1)
	}
}

func named(name string) bool { return slices.Contains(strings.Split(*only, ","), name) }

func fail(name string, why any) {
	failed.Add(1)
	fmt.Fprintf(os.Stdout, "FAIL grpc/%s: %v\n", name, why)
}

// withCluster starts servers, calls use, and stops them.
func withCluster(ctx context.Context, size int, args []string, use func(cluster)) {
	starting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c, err := startCluster(starting, size, args...)
	if err != nil {
		fail("server", err)
	} else {
		use(c)
	}
	if err := c.stop(); err != nil {
		fail("server", err)
	}
}

// withDrivers calls use for all languages concurrently, each with a new driver.
func withDrivers(ctx context.Context, use func(*driver)) {
	var running sync.WaitGroup
	for _, l := range languages {
		running.Go(func() {
			d, err := l.launch(ctx)
			if err != nil {
				fail(l.name, err)
				return
			}
			defer d.stop()
			use(d)
		})
	}
	running.Wait()
}

// runSetUps runs the scenarios behind the named proxies. If none is named, it runs them on one node, and in the long form in all set-ups.
func runSetUps(ctx context.Context) {
	chosen := slices.DeleteFunc(slices.Clone(proxies), func(p proxy) bool { return !named(p.name) })
	if len(chosen) == 0 {
		runScenarios(ctx, 1, "", lastNode)
		if *long {
			runScenarios(ctx, 3, "-cluster", lastNode)
			chosen = proxies
		}
	}
	for _, p := range chosen {
		runScenarios(ctx, 3, "-"+p.name, p.start, "--set=trusted-proxies=127.0.0.1")
	}
	runningProxies.Wait() // a context kills its process in the background, which the end of this program would prevent
}

// lastNode of three is a follower of two shards.
func lastNode(_ context.Context, c cluster) (*server, error) { return c[len(c)-1], nil }

// runScenarios runs all scenarios concurrently. Clients know only the server that entry returns.
func runScenarios(ctx context.Context, size int, suffix string, entry func(context.Context, cluster) (*server, error), args ...string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	quickChecks := []string{"--set=transaction-timeout=1s", "--set=transaction-check-interval=1s", "--set=transaction-check-max=1000"}
	guarding := []string{"--require-authentication", fmt.Sprintf(`--set=initial-user={"username":%q,"password":%q}`, adminName, adminSecret)}
	withCluster(ctx, size, append(quickChecks, args...), func(openNodes cluster) {
		withCluster(ctx, 1, append(guarding, args...), func(guardedNodes cluster) {
			open, openErr := entry(ctx, openNodes)
			guarded, err := entry(ctx, slices.Repeat(guardedNodes, size))
			if err = errors.Join(openErr, err); err != nil {
				fail("proxy", err)
				return
			}
			withDrivers(ctx, func(d *driver) {
				var running sync.WaitGroup
				for _, def := range definitions {
					name := d.name + "-" + def.name + suffix
					if f, lacks := d.missing(def.needs); lacks {
						skipped.Add(1)
						fmt.Fprintf(os.Stdout, "skip grpc/%s: the client has no %s\n", name, f)
						continue
					}
					s := &scenario{name: name, driver: d, server: open, guarded: guarded}
					running.Go(func() { s.run(ctx, limit, def.run) })
				}
				running.Wait()
			})
		})
	})
}
