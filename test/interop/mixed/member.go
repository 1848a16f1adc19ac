package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/client"
)

// kind is a kind of client.
type kind string

const (
	ours       kind = "ours"
	java       kind = "Java"
	officialGo kind = "official Go"
)

var kinds = []kind{ours, java, officialGo}

// member is a consumer of the group.
type member struct {
	kind  kind
	leave func() error
}

// work is how long a member handles a message.
const work = time.Millisecond

// starting bounds how long a program takes until it is in the group, on a busy machine.
const starting = time.Minute

// leaving bounds how long a member takes to end: Java's may have to start first, and wait for its own threads.
const leaving = 100 * time.Second

// join starts a member.
func (g *group) join(k kind) (*member, error) {
	switch k {
	case java:
		mode := "concurrent"
		if g.ordered {
			mode = "ordered"
		}
		return g.process(k, append(append([]string{}, g.mix.java...), g.name, g.name, mode))
	case officialGo:
		return g.process(k, []string{g.mix.goClient, "-member", g.name, "-ordered=" + strconv.FormatBool(g.ordered)})
	}
	c, err := client.New(g.mix.nameServer)
	if err != nil {
		return nil, err
	}
	_, name, _ := strings.Cut(c.ID(), "@")
	opts := []client.ConsumerOption{client.Subscribe(g.name, ""), client.FromFirst()}
	if g.ordered {
		opts = append(opts, client.Ordered())
	}
	consumer, err := c.Consumer(g.name, func(_ context.Context, d *client.Delivery) error {
		begin := time.Now()
		<-time.After(work)
		g.ledger.handled(handling{
			place: place{d.Queue.ID, d.Offset}, key: string(d.Body), by: who{k, name}, begin: begin.UnixMicro(), end: time.Now().UnixMicro(),
		})
		return nil
	}, opts...)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &member{k, func() error { return errors.Join(consumer.Close(), c.Close()) }}, nil
}

// process starts a member that is a program, and reads what it has handled.
func (g *group) process(k kind, command []string) (*member, error) {
	cmd := exec.Command(command[0], command[1:]...)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a member: %w", err)
	}
	done := make(chan error, 1)
	go func() {
		err := g.read(k, output)
		if err != nil {
			_, _ = io.Copy(io.Discard, output) // it ends only when somebody listens
		}
		if err = errors.Join(err, cmd.Wait()); err != nil {
			err = fmt.Errorf("a member (%s): %w; it said: %.600s", k, err, complaints.Bytes())
		}
		done <- err
	}()
	return &member{k, func() error {
		input.Close()
		select {
		case err := <-done:
			return err
		case <-time.After(leaving):
			return errors.Join(fmt.Errorf("a member (%s) does not end", k), cmd.Process.Kill())
		}
	}}, nil
}

// read takes the lines of a member.
func (g *group) read(k kind, from io.Reader) error {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		var l loss
		if _, err := fmt.Sscanf(lines.Text(), "lost %d %s %d", &l.queue, &l.name, &l.at); err == nil {
			g.ledger.lose(l)
			continue
		}
		h := handling{by: who{kind: k}}
		if _, err := fmt.Sscan(lines.Text(), &h.queue, &h.offset, &h.key, &h.by.name, &h.begin, &h.end); err != nil {
			return fmt.Errorf("a member says %q: %w", lines.Text(), err)
		}
		g.ledger.handled(h)
	}
	return lines.Err()
}
