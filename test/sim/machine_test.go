package sim

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/server"
)

const secret = "the secret of a simulated cluster"

// segmentBytes is less than the setting allows: segments end often, and the simulated disk copies a whole file for each sync.
const segmentBytes, retentionBytes = 128 << 10, 1 << 20

// machine is a host with a disk and a clock. Like a service manager, it restarts its server unless that is held down.
type machine struct {
	w       *world
	ip      netip.Addr
	port    uint16 // the last that it has handed out
	files   *vfs.MemFS
	volume  *volume // of the newest process
	skew    time.Duration
	running *process // nil: none
	off     bool     // it has no power
	leaving bool     // an operator has asked for its removal
	learner bool     // it joins as one
	mayExit int      // how many operations allow that
	boots   int
	trap    func()       // called in the middle of some write to the disk
	watch   func(string) // called with each line of the server's log

	sent map[string]traffic // by the purpose of the connection; nil: it is not counted

	zone, region string
	settings     map[string]string // that replace those of the cluster

	recovered  bool      // it has been ready since its last fault
	firstReady time.Time // since it may have lost entries, by a power cut, a disk error or a new disk; zero: not yet

	held, frozen, slow, stalled, full, failing int // how many faults make it so
}

// process is one run of a server. Goroutines cannot be killed, so a dead one shuts down unseen: without a network, on a disk that nobody reads again.
type process struct {
	*machine
	ports   map[uint16]*listener
	conns   []*conn
	stop    context.CancelFunc
	excused bool // it has met a disk error, so it may exit
}

func (w *world) newMachine() *machine {
	m := &machine{w: w, ip: netip.AddrFrom4([4]byte{192, 0, 2, byte(len(w.machines))}), files: emptyDisk(), region: w.settings["region"]}
	w.machines[m.ip] = m
	if w.counting {
		m.sent = map[string]traffic{}
	}
	return m
}

func (m *machine) String() string { return m.ip.String() + ":10911" }

func (p *process) dead() bool { return p.running != p }

// awaitThaw blocks while the machine is frozen. Every operation on the disk or the network calls it.
func (p *process) awaitThaw() {
	for p.frozen > 0 && !p.dead() {
		sleep(50 * time.Millisecond)
	}
}

// Write takes a line of the server's log.
func (p *process) Write(line []byte) (int, error) {
	if !p.dead() {
		_, text, _ := strings.Cut(string(line), " level=")
		p.w.logf("%s %s", p.ip, strings.TrimSpace(text))
		if p.watch != nil {
			p.watch(text)
		}
		if strings.Contains(text, "runtime/debug.Stack") { // a client sees only a failed request
			p.w.violate("panic", "%s %s", p.ip, text)
		}
		if strings.Contains(text, cluster.ErrStranded.Error()) {
			p.w.Effects["replicas behind the log's start"]++
		}
		if strings.Contains(text, "entries that the voters have lost") {
			p.w.Effects[divergedReplicas]++
		}
	}
	return len(line), nil
}

// start runs the server, unless it does run or is held down.
func (m *machine) start() {
	if m.running != nil || m.held > 0 {
		return
	}
	var join []string
	for _, n := range m.w.nodes {
		if m.w.size > 1 {
			join = append(join, n.String())
		}
	}
	values := maps.Clone(m.w.settings)
	values["bind"], values["join"] = m.ip.String(), strings.Join(join, ",")
	values["learner"] = strconv.FormatBool(m.learner)
	values["zone"], values["region"] = m.zone, m.region
	maps.Copy(values, m.settings)
	ctx, stop := context.WithCancel(context.Background())
	p := &process{machine: m, ports: map[uint16]*listener{}, stop: stop}
	m.running, m.off, m.recovered = p, false, false
	o := server.Options{
		Settings: must(server.Settings(values)), Disk: p.mount(), Listen: p.listen, Dial: p.dial, NoLoop: true, Boot: strconv.Itoa(m.boots),
		OpenArchive: p.openArchive, Now: func() time.Time { return time.Now().Add(m.skew) }, Log: slog.New(slog.NewTextHandler(p, nil)),
	}
	o.Settings.SegmentBytes, o.Settings.RetentionBytes = segmentBytes, m.w.retention
	go func() { p.exit(server.Run(ctx, o)) }()
	go p.watchReadiness()
}

func (p *process) exit(err error) {
	if p.dead() {
		return
	}
	p.w.logf("%s exits: %v", p.ip, err)
	expected := p.leaving && errors.Is(err, cluster.ErrRemoved)
	if err != nil && !p.excused && p.mayExit == 0 && !expected {
		p.w.violate("node", "%s has failed on a sound disk: %v", p.ip, err)
	}
	p.crash()
	time.AfterFunc(p.w.between(time.Second, 3*time.Second), p.start)
}

// kill ends the process at once, and leaves the machine with these files.
func (m *machine) kill(files *vfs.MemFS) {
	p := m.running
	m.running, m.files = nil, files
	if p == nil {
		return
	}
	for _, c := range slices.Clone(p.conns) {
		c.Close()
	}
	p.stop()
}

// crash is kill -9.
func (m *machine) crash() {
	m.w.logf("%s has no process", m.ip)
	m.kill(afterCrash(m.files))
}

// cutPower keeps a random part of what was not synced, and closes no connection.
func (m *machine) cutPower() {
	m.w.logf("%s has no power", m.ip)
	m.off, m.boots, m.firstReady = true, m.boots+1, time.Time{}
	m.kill(m.files.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 45 * m.w.rng.IntN(3), RNG: m.w.rng}))
}

// replaceDisk makes the node a new member, which has no vote in a shard until a leader has added it.
func (m *machine) replaceDisk() {
	m.firstReady = time.Time{}
	m.kill(emptyDisk())
}

// terminate is SIGTERM, and waits for the exit.
func (m *machine) terminate() {
	if p := m.running; p != nil {
		m.w.logf("%s is told to stop", m.ip)
		p.stop()
		m.w.await(patience, func() error { return unless(p.dead(), "%s does not stop", m.ip) })
	}
}

// down ends the server in some way, and keeps it down until up is called.
func (m *machine) down(end func()) (up func()) {
	m.held++
	end()
	return func() {
		m.held--
		m.start()
	}
}

// midWrite calls f in the middle of the server's work on the disk, if there is any soon.
func (m *machine) midWrite(f func()) {
	done := false
	once := func() {
		if !done {
			m.trap, done = nil, true
			f()
		}
	}
	m.trap = once
	for i := 0; i < 100 && !done; i++ {
		sleep(20 * time.Millisecond)
	}
	once()
}
