package torture

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

// The official Java clients, classic and gRPC, by java/Driver.java. They take no dialer, so they run only with real processes.

func init() {
	for name, kind := range map[string]string{"Java classic send": "classic producer", "Java gRPC send": "gRPC producer"} {
		register(feature{name: name, java: true, produce: func(a *actor) { a.sendJava(kind) }})
	}
	for _, c := range []struct {
		name, kind string
		group      groupKind
	}{
		{"Java push", "classic push", groupKind{retries: true, resets: true}},
		{"Java orderly", "classic orderly", groupKind{ordered: true, endless: true}},
		{"Java gRPC push", "gRPC push", groupKind{leased: true, retries: true, resets: true}},
		{"Java gRPC FIFO", "gRPC push", groupKind{leased: true, ordered: true, fifo: true}},
	} {
		register(feature{name: c.name, java: true, group: c.group, consume: func(ctx context.Context, a *actor) error { return a.consumeJava(ctx, c.kind) }})
	}
}

// javaLine is a line of the driver's input or output. java/Line.java describes it.
type javaLine struct {
	Call    int    `json:"call"`
	Op      string `json:"op,omitempty"`
	Client  string `json:"client,omitempty"`
	Kind    string `json:"kind,omitempty"`
	Servers string `json:"servers,omitempty"`
	User    string `json:"user,omitempty"`
	Secret  string `json:"secret,omitempty"`
	Topic   string `json:"topic,omitempty"`
	Group   string `json:"group,omitempty"`
	ID      string `json:"id,omitempty"`
	Tag     string `json:"tag,omitempty"`
	Key     string `json:"key,omitempty"`
	Body    string `json:"body,omitempty"`
	Error   string `json:"error,omitempty"`
	Shard   string `json:"shard,omitempty"`
	Queue   int    `json:"queue,omitempty"`
	Offset  int64  `json:"offset,omitempty"`
	Attempt int    `json:"attempt,omitempty"`
	Spooled bool   `json:"spooled,omitempty"`
}

func (l javaLine) place() place { return place{l.Shard, l.Queue, l.Offset} }

// javaDriver is the one virtual machine of a run.
type javaDriver struct {
	writing sync.Mutex
	input   io.Writer

	mu        sync.Mutex // guards the following
	calls     int
	pending   map[int]chan javaLine
	listeners map[string]func(javaLine) error // by client
}

// newJavaDriver returns nil without a process.
func newJavaDriver(process io.ReadWriter) *javaDriver {
	if process == nil {
		return nil
	}
	d := &javaDriver{input: process, pending: map[int]chan javaLine{}, listeners: map[string]func(javaLine) error{}}
	go d.read(process)
	return d
}

func (d *javaDriver) read(output io.Reader) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var line javaLine
		if json.Unmarshal(lines.Bytes(), &line) != nil {
			continue // a library has printed something
		}
		d.mu.Lock()
		listener := d.listeners[line.Client]
		if line.Client != "" {
			go d.deliver(line, listener)
		} else if waiting := d.pending[line.Call]; waiting != nil {
			delete(d.pending, line.Call)
			waiting <- line
		}
		d.mu.Unlock()
	}
}

// deliver answers a call of a listener. That of a stopped client fails.
func (d *javaDriver) deliver(line javaLine, listener func(javaLine) error) {
	verdict := javaLine{Call: line.Call, Op: "verdict"}
	if listener == nil || listener(line) != nil {
		verdict.Error = errHandler.Error()
	}
	_ = d.write(verdict) // the next call reports a driver that has ended
}

func (d *javaDriver) write(line javaLine) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	return json.NewEncoder(d.input).Encode(line)
}

func (d *javaDriver) call(ctx context.Context, line javaLine) (javaLine, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	answered := make(chan javaLine, 1)
	d.mu.Lock()
	d.calls++
	line.Call, d.pending[d.calls] = d.calls, answered
	d.mu.Unlock()
	if err := d.write(line); err != nil {
		return javaLine{}, err
	}
	select {
	case <-ctx.Done():
		return javaLine{}, ctx.Err()
	case answer := <-answered:
		if answer.Error != "" {
			return answer, errors.New(answer.Error)
		}
		return answer, nil
	}
}

// listen replaces the listener of a client; nil removes it.
func (d *javaDriver) listen(client string, listener func(javaLine) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.listeners[client] = listener
	if listener == nil {
		delete(d.listeners, client)
	}
}

// javaClient is an actor's client in the driver.
type javaClient struct {
	name    string
	servers []string
}

func (a *actor) startJava(kind string, listener func(javaLine) error) error {
	c := &javaClient{fmt.Sprint(strings.ReplaceAll(a.name, " ", "-"), "-", a.now().Milliseconds()), a.servers()}
	start := javaLine{Op: "start", Client: c.name, Kind: kind, Servers: strings.Join(c.servers, ";"), User: a.user, Secret: a.secret, Topic: a.topic.name}
	if a.group != nil {
		start.Group = a.group.name
	}
	a.javaClient = c
	a.java.listen(c.name, listener)
	_, err := a.java.call(a.ctx, start)
	if err != nil {
		a.stopJava()
	}
	return err
}

func (a *actor) stopJava() {
	if c := a.javaClient; c != nil {
		_, _ = a.java.call(a.ctx, javaLine{Op: "stop", Client: c.name}) // whatever is not committed comes again
		a.java.listen(c.name, nil)
		a.javaClient = nil
	}
}

// knowsServers is false when nodes have come or gone since the client's start.
func (a *actor) knowsServers() bool {
	return a.javaClient != nil && slices.Equal(a.javaClient.servers, a.servers())
}

// sendJava makes one attempt. The clients' errors do not tell whether a message is stored.
func (a *actor) sendJava(kind string) {
	if !a.knowsServers() {
		a.stopJava()
		if a.startJava(kind, nil) != nil {
			return
		}
	}
	var m *message
	if a.oneIn(2) {
		m = a.newKeyedMessage(false)
	} else {
		m = a.newMessage(nil)
	}
	a.attempt([]*message{m}, kind, func(context.Context) []result {
		answer, err := a.java.call(a.ctx, javaLine{Op: "send", Client: a.javaClient.name, Topic: a.topic.name, ID: m.id(), Tag: m.tag, Key: m.key, Body: string(m.body())})
		if err != nil {
			return []result{{outcome: unknown, err: err}}
		}
		return []result{{outcome: succeeded, place: answer.place(), spooled: answer.Spooled}}
	})
}

// consumeJava is a member until ctx ends, or until it needs other addresses.
func (a *actor) consumeJava(ctx context.Context, kind string) error {
	err := a.startJava(kind, func(line javaLine) error {
		if m := a.receive(arrival{body: []byte(line.Body), place: line.place(), attempt: line.Attempt, requested: a.now()}); m != nil {
			return a.handle(ctx, m, true)
		}
		return nil
	})
	for a.knowsServers() && period.Sleep(ctx, time.Second) {
	}
	return err
}
