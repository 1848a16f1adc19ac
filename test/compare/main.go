package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options are the flags of one comparison.
type options struct {
	targets, loads  string
	goals           string
	rounds          int
	duration, warm  time.Duration
	sustained       time.Duration
	size, window    int
	queues, many    int
	metaq, baseline string
	against         string
	json, read      string
	charts          string
	profiles        string
}

func parseFlags(args []string) (options, error) {
	var o options
	f := flag.NewFlagSet("compare", flag.ExitOnError)
	f.StringVar(&o.targets, "targets", "all", "some of "+strings.Join(names(targets), ","))
	f.StringVar(&o.loads, "loads", "", "headline (the default without -goals), short, all, or some of "+strings.Join(names(loads), ","))
	f.StringVar(&o.goals, "goals", "", "only the runs that these goals need: all, or some of "+strings.Join(names(goalSets), ","))
	f.IntVar(&o.rounds, "rounds", 3, "how often each load runs on each target")
	f.DurationVar(&o.duration, "duration", 3*time.Second, "measured time of a short run")
	f.DurationVar(&o.sustained, "sustained", 30*time.Second, "measured time of a headline run")
	f.DurationVar(&o.warm, "warm", 15*time.Second, "how long each load warms up a JVM before the first round")
	f.IntVar(&o.size, "size", 100, "bytes of a body in a short run")
	f.IntVar(&o.window, "window", 1024, "messages that an asynchronous producer has in flight")
	f.IntVar(&o.queues, "queues", defaultQueues, "queues or partitions of a topic on each broker, where the system has them")
	f.IntVar(&o.many, "many", 10_000, "queues of the load queues-many; queues-temporary has a tenth of them")
	f.StringVar(&o.metaq, "metaq", "bin/metaq", "the program that is measured; it is also the load generator")
	f.StringVar(&o.baseline, "baseline", "", "an earlier build of MetaQ, for the targets whose names begin with "+baselinePrefix)
	f.StringVar(&o.against, "against", "metaq-async", "the target to which the tables of loads give ratios")
	f.StringVar(&o.json, "json", time.Now().Format("bin/compare-20060102-150405.jsonl"), "new `file` for the raw results")
	f.StringVar(&o.read, "read", "", "run nothing, and print the tables of this `file` of raw results")
	f.StringVar(&o.charts, "charts", "", "with -read, draw the headline loads into this `folder`")
	f.StringVar(&o.profiles, "profiles", "", "write a profile of the processor time of each run of MetaQ into this `folder`")
	_ = f.Parse(args) // exits on an error
	switch {
	case f.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", f.Arg(0))
	case o.charts != "" && o.read == "":
		return o, errors.New("-charts needs -read")
	case o.rounds < 1 || min(o.duration, o.sustained) < time.Millisecond || o.window < 1 || o.size < 1 || o.queues < 1 || o.many < 1 || o.warm < 0:
		return o, errors.New("-rounds, -duration, -sustained, -window, -size, -queues and -many must be positive, and -warm must not be negative")
	}
	_, err := choose("target", targets, o.against)
	return o, err
}

func names[T fmt.Stringer](all []T) (list []string) {
	for _, v := range all {
		list = append(list, v.String())
	}
	return list
}

// choose picks from all by a list of names with commas.
func choose[T fmt.Stringer](kind string, all []T, list string) ([]T, error) {
	if list == "all" {
		return all, nil
	}
	wanted := strings.Split(list, ",")
	for _, name := range wanted {
		if !slices.Contains(names(all), name) {
			return nil, fmt.Errorf("unknown %s %q; there are %s", kind, name, strings.Join(names(all), ", "))
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !slices.Contains(wanted, v.String()) }), nil
}

func main() {
	err := run(os.Args[1:])
	if child, ok := err.(*exec.ExitError); ok && child.Exited() { //nolint:errorlint // only isolate returns it unwrapped, and the child has said why
		os.Exit(child.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 3 && args[0] == wireCommand {
		return serveWire(args[1], args[2])
	}
	o, err := parseFlags(args)
	if err != nil {
		return err
	}
	if o.read != "" {
		records, err := readRecords(o.read)
		if err != nil {
			return err
		}
		report(os.Stdout, records, o.against)
		if o.charts == "" {
			return nil
		}
		return writeCharts(o.charts, records)
	}
	c, err := newComparison(o, os.Stderr)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if c.programs, err = enterNamespace(); err != nil {
		return err
	}
	if c.programs == nil {
		c.findPrograms(ctx)
		if err := isolate(ctx, c.programs); !errors.Is(err, errNoNamespace) {
			return err
		}
		c.programs[rocketMQ] = program{Missing: "its replication port listens on all addresses, and this user cannot make a network namespace"}
	}
	return c.run(ctx, os.Stdout)
}
