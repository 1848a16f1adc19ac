package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"time"
)

// A comparison is the turns of one command.
type comparison struct {
	options
	turns    []turn // of one round
	programs map[string]program
	progress io.Writer

	kept    map[string]*server // the JVMs, suspended between their turns
	topics  int
	records []record
	raw     *json.Encoder
}

type turn struct {
	load   load
	target target
}

// A job is one run of a load.
type job struct {
	options
	load   load
	system string
	client string // the class path of a Java client
	server *server
	topic  string
}

// warmUp is how long the clients run before the measurement.
func (j job) warmUp() time.Duration { return min(j.duration/3, 5*time.Second) }

func newComparison(o options, progress io.Writer) (*comparison, error) {
	chosenTargets, err1 := choose("target", targets, o.targets)
	chosenLoads, err2 := chooseLoads(o)
	sets, err3 := choose("goals", goalSets, cmp.Or(o.goals, "all"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	c := &comparison{options: o, progress: progress, kept: map[string]*server{}}
	for _, l := range chosenLoads {
		for _, t := range chosenTargets {
			if t.runs(l) && (o.goals == "" || slices.ContainsFunc(sets, func(s goalSet) bool { return s.needs(turn{l, t}) })) {
				c.turns = append(c.turns, turn{l, t})
			}
		}
	}
	if len(c.turns) == 0 {
		return nil, errors.New("none of these targets runs any of these loads")
	}
	return c, nil
}

func chooseLoads(o options) ([]load, error) {
	list := cmp.Or(o.loads, "headline")
	if o.loads == "" && o.goals != "" {
		list = "all"
	}
	if list == "headline" || list == "short" {
		return slices.DeleteFunc(slices.Clone(loads), func(l load) bool { return l.headline() != (list == "headline") }), nil
	}
	return choose("load", loads, list)
}

func (c *comparison) findPrograms(ctx context.Context) {
	c.programs = map[string]program{}
	for _, t := range c.turns {
		for _, name := range t.target.programs() {
			if _, ok := c.programs[name]; ok {
				continue
			}
			p, err := findProgram(ctx, name, c.options)
			if err != nil {
				p = program{Missing: err.Error()}
			}
			c.programs[name] = p
		}
	}
}

// run takes all turns and prints the report, even if it is interrupted. Its error says whether a run failed.
func (c *comparison) run(ctx context.Context, out io.Writer) (err error) {
	if p := c.programs[metaQ]; p.Missing != "" {
		return errors.New(p.Missing)
	}
	if err := os.MkdirAll(filepath.Dir(c.json), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(c.json, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	defer file.Close()
	c.raw = json.NewEncoder(file)
	defer func() {
		for _, s := range c.kept {
			err = errors.Join(err, s.stop())
		}
	}()
	err = errors.Join(c.describe(), c.takeTurns(ctx))
	report(out, c.records, c.against)
	fmt.Fprintln(c.progress, "raw results:", c.json)
	if slices.ContainsFunc(c.records, func(r record) bool { return r.Error != "" }) {
		err = errors.Join(err, errors.New("some runs failed"))
	}
	return err
}

// describe notes the machine and the systems, and drops the turns of those that are missing.
func (c *comparison) describe() error {
	notes := []string{machine(), fmt.Sprintf("Rounds: %d. Headline runs take %v; short runs take %v, with bodies of %d bytes. The window is %d messages; topics have %d queues.",
		c.rounds, c.sustained, c.duration, c.size, c.window, c.queues)}
	for _, t := range c.turns {
		for _, name := range t.target.programs() {
			note := name + ": " + c.programs[name].Version
			if missing := c.programs[name].Missing; missing != "" {
				note = name + " is left out: " + missing
			}
			if !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	if slices.ContainsFunc(c.turns, func(t turn) bool { return t.load.queues >= manyQueues }) {
		notes = append(notes, fmt.Sprintf("Many queues are %d, and temporary ones a tenth of that.", c.many))
	}
	if c.targets == "all" {
		notes = append(notes, "Apache Iggy is left out: neither Debian nor conda-forge has its server.")
	}
	c.turns = slices.DeleteFunc(c.turns, func(t turn) bool {
		return slices.ContainsFunc(t.target.programs(), func(name string) bool { return c.programs[name].Missing != "" })
	})
	for _, note := range notes {
		if err := c.keep(record{Note: note}); err != nil {
			return err
		}
	}
	return nil
}

// takeTurns plays the rounds. Round 0 only warms up the JVMs.
func (c *comparison) takeTurns(ctx context.Context) error {
	type warmed struct {
		server          string
		batch           int
		consumes, keyed bool
	}
	warm := map[warmed]bool{}
	for round := range c.rounds + 1 {
		for _, t := range c.turns {
			o := c.options
			if t.load.headline() {
				o.duration, o.size = c.sustained, t.load.size
			}
			if round == 0 { // loads that differ only in bodies or rate use the same code of a server
				code := warmed{t.target.server(), t.load.batch, t.load.consume != never, t.load.keyed}
				if !t.target.jvm || c.warm == 0 || warm[code] {
					continue
				}
				o.duration, warm[code] = c.warm, true
			}
			m, err := c.take(ctx, t, o)
			if ctx.Err() != nil {
				return fmt.Errorf("interrupted in round %d", round)
			}
			r := record{Round: round, Load: t.load.name, Target: t.target.name, measurement: m}
			if err != nil {
				r.measurement, r.Error = measurement{}, err.Error()
			}
			if err := c.keep(r); err != nil {
				return err
			}
		}
		slices.Reverse(c.turns) // so that no target always follows the same other one
	}
	return nil
}

func (c *comparison) keep(r record) error {
	fmt.Fprintln(c.progress, r)
	c.records = append(c.records, r)
	return c.raw.Encode(r)
}

// take runs one load on one target, while no other server runs.
func (c *comparison) take(ctx context.Context, t turn, o options) (m measurement, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*startLimit+10*o.duration+time.Duration(t.load.declares(o))*declareLimit)
	defer cancel()
	s, started := c.kept[t.target.server()]
	if !started {
		s = &server{program: c.programs[t.target.system].Path, retains: t.load.headline(), profiled: o.profiles != "" && t.target.system == metaQ}
		if s.dir, err = os.MkdirTemp("", "metaq-compare-"); err != nil {
			return m, err
		}
		if err := t.target.start(ctx, s); err != nil {
			return m, errors.Join(err, s.stop())
		}
	}
	s.signal(syscall.SIGCONT)
	// Neither dirty pages nor garbage of the previous run may slow this one down.
	syscall.Sync()
	debug.FreeOSMemory()
	c.topics++
	if err = s.await(ctx, s.listening); err == nil && t.load.batch != 1 { // single sends write little
		err = touchMemory(o.duration)
	}
	if err == nil {
		profiled := s.beginProfile(ctx, filepath.Join(o.profiles, t.load.name+"."+t.target.name+".pprof"), o.duration)
		m, err = t.target.drive(ctx, job{o, t.load, t.target.system, c.programs[t.target.client].Path, s, fmt.Sprintf("compare-%d", c.topics)})
		err = errors.Join(err, <-profiled)
	}
	if t.target.jvm {
		s.signal(syscall.SIGSTOP)
		c.kept[t.target.server()] = s
		return m, err
	}
	return m, errors.Join(err, s.stop())
}

// A measurement is the outcome of one run. Times are in microseconds, and processor time is for one message.
type measurement struct {
	Messages  int64   `json:"messages,omitempty"`
	Rate      float64 `json:"rate,omitempty"`
	P50       float64 `json:"p50_us,omitempty"`
	P99       float64 `json:"p99_us,omitempty"`
	P999      float64 `json:"p999_us,omitempty"`
	ServerCPU float64 `json:"server_cpu_us,omitempty"`
	ClientCPU float64 `json:"client_cpu_us,omitempty"`
	Others    float64 `json:"other_work,omitempty"` // share of the processors that anything else took
	ServerMiB float64 `json:"server_mib,omitempty"` // the peak of resident memory, without the page cache
	ClientMiB float64 `json:"client_mib,omitempty"`

	Declared    float64 `json:"declared_s,omitempty"`   // seconds in which many queues were declared
	DeclaredMiB float64 `json:"declared_mib,omitempty"` // ServerMiB during that time
}

var ownProcess = os.Getpid()

// startMeter begins a measurement, with the memory of the client's process unless that is 0. The function that ends the measurement takes the
// processor time of a client outside this process.
func startMeter(s *server, clientProcess int) func(messages int64, child time.Duration) measurement {
	serverPeak, clientPeak := watchMemory(s.processIDs()...), watchMemory(clientProcess)
	began, server, client, all := time.Now(), s.cpu(), ownCPU(), machineCPU()
	return func(messages int64, child time.Duration) measurement {
		took := time.Since(began).Seconds()
		server, client, all := s.cpu()-server, ownCPU()-client+child, machineCPU()-all
		n := float64(max(messages, 1))
		return measurement{
			Messages: messages, Rate: float64(messages) / took, ServerCPU: micros(server) / n, ClientCPU: micros(client) / n,
			Others: max(0, (all-server-client).Seconds()/took/float64(runtime.NumCPU())), ServerMiB: serverPeak(), ClientMiB: clientPeak(),
		}
	}
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
