package guards

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

const (
	// longestWait is the limit of the HTTP API.
	longestWait = 20 * time.Second
	// withdrawalTime is how soon the manual says that a change of rights counts.
	withdrawalTime = time.Second
)

func TestTheMatrixOfGuards(t *testing.T) {
	// The topics of the other columns would keep the shard from being removed, and a removal begins with a wait for clients to get new routes.
	for name, list := range map[string][]*column{"stable": except(columns, drained), "shrinking": {drained}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			playAll(t, list)
		})
	}
}

func playAll(t *testing.T, list []*column) {
	w := startCluster(t)
	for _, col := range list {
		t.Run(col.name, func(sub *testing.T) {
			faults, err := w.play(col)
			// An election ends requests and refills rate limits, so the column says nothing. On a slow machine there may be one at any time.
			for w.currentTerms() != w.terms || errors.Is(err, errWaitsEnded) {
				w.stop()
				w = startCluster(t)
				faults, err = w.play(col)
			}
			require.NoError(sub, err)
			slices.Sort(faults)
			if len(faults) > 0 {
				sub.Fatal(strings.Join(faults, "\n"))
			}
		})
	}
}

// play makes the requests of a column, and returns what is wrong.
func (w *cluster) play(col *column) (faults []string, _ error) {
	cells, err := w.cellsOf(col)
	if err != nil {
		return nil, err
	}
	w.settle()
	if col.waiting {
		err = w.actDuringWait(col, cells)
	} else {
		err = w.actUnderGuard(col, cells)
	}
	var mu sync.Mutex
	each(cells, func(c *cell) {
		if fault := c.judge(col); fault != "" {
			mu.Lock()
			defer mu.Unlock()
			faults = append(faults, fmt.Sprintf("%v, with %s: %s", c.way, col.name, fault))
		}
	})
	return faults, err
}

func each(cells []*cell, f func(*cell)) {
	var g errgroup.Group
	g.SetLimit(8)
	for _, c := range cells {
		g.Go(func() error { f(c); return nil })
	}
	_ = g.Wait() // there are no errors
}

// cellsOf makes the users, topics and groups of a column.
func (w *cluster) cellsOf(col *column) (cells []*cell, err error) {
	users := map[string]credential{}
	var set definitions.Set
	define := func(name string) {
		settings := definitions.TopicSettings{Queues: new(int32(1))}
		if col != drained { // so that gRPC and HTTP choose the shard; a shard with topics of its own cannot be removed
			settings.Attributes = map[string]string{entry.AttributeShard: shard}
		}
		set.Topics, set.Groups = append(set.Topics, definitions.Topic{Name: name, TopicSettings: settings}), append(set.Groups, definitions.Group{Name: name})
	}
	define(carrier)
	for i, way := range ways {
		if e := exemptionOf(way, col); e != nil && e.unplayable || col.only != nil && !col.only(way) {
			continue
		}
		as, known := users[way.needs.name]
		if !known {
			if as, err = col.user(w, col.id+"-"+way.needs.name, way.needs.role, col.rules(col, way.needs)); err != nil {
				return nil, err
			}
			users[way.needs.name] = as
		}
		cells = append(cells, &cell{
			cluster: w, way: way, column: col, name: fmt.Sprintf("%s-%03d", col.id, i), as: as, began: make(chan struct{}), withdrawn: make(chan struct{}),
		})
		c := cells[len(cells)-1]
		define(c.name)
		if way.traits&routes != 0 {
			define(string(sideTopic(c)))
		}
	}
	return cells, w.administer("POST", "/definitions", set, nil)
}

func (c *cell) act() { c.answer, c.refusal = c.way.act(c) }

func (w *cluster) actUnderGuard(col *column, cells []*cell) (err error) {
	each(cells, func(c *cell) { c.way.prepare(c) })
	var undo func() error
	if col.guardCluster != nil {
		if undo, err = col.guardCluster(w); err != nil {
			return err
		}
	}
	for _, step := range col.guardCell {
		each(cells, step)
		w.settle()
	}
	each(cells, (*cell).act)
	if undo != nil {
		return undo()
	}
	return nil
}

// errWaitsEnded means that a column says nothing, because the last requests began only after the first had waited for longestWait.
var errWaitsEnded = errors.New("the waits have ended before the withdrawal")

// actDuringWait has all requests wait, withdraws their rights, and then stores their messages.
func (w *cluster) actDuringWait(col *column, cells []*cell) (err error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	var counted atomic.Int64 // the requests under way that the shard's gauge counts
	start, users := time.Now(), map[string]credential{}
	for _, c := range cells {
		waiter := *c // so that the preparation does not change what the request reads
		waiter.wait, users[c.as.user] = longestWait, c.as
		ended := make(chan struct{})
		var count int64
		if c.way.traits&uncounted == 0 {
			count = 1
		}
		counted.Add(count)
		requests.Go(func() {
			defer counted.Add(-count)
			defer close(ended)
			waiter.act()
			c.answer, c.refusal = waiter.answer, waiter.refusal
		})
		c.awaitWait(&counted, ended)
	}
	if col.withdraw != nil {
		for _, as := range users {
			err = errors.Join(err, col.withdraw(w, as))
		}
		w.settle()
		<-time.After(withdrawalTime)
	}
	if err == nil && time.Since(start) >= longestWait && !slices.ContainsFunc(cells, func(c *cell) bool { return c.broken != nil }) {
		err = errWaitsEnded
	}
	each(cells, func(c *cell) { c.way.prepare(c) })
	return err
}

// awaitWait returns when the cell's request waits. By then the shard's gauge counts so many requests.
func (c *cell) awaitWait(counted *atomic.Int64, ended <-chan struct{}) {
	c.eventually("the request to wait", func() bool {
		want := counted.Load() // first, because a request that ends leaves the count
		select {
		case <-ended:
			c.must("", cmp.Or(c.refusal, errors.New("the request has not waited")))
		case <-c.began:
			return true
		default:
		}
		n, err := c.waiting()
		c.must("", err)
		return int64(n) >= want && c.way.traits&uncounted == 0
	})
}

// isGuarded reports whether the guard is to stop the cell's request.
func (c *cell) isGuarded() bool {
	return c.column.refusal != nil && exemptionOf(c.way, c.column) == nil
}

// judge returns what is wrong with the outcome of the cell's request, or "".
func (c *cell) judge(col *column) string {
	served, done := !c.isGuarded(), c.way.tookEffect(c)
	switch {
	case c.broken != nil:
		return fmt.Sprintf("the set-up has failed: %v", c.broken)
	case served && !done:
		return fmt.Sprintf("the request is not served: %v", c.refusal)
	case served:
		return ""
	case done:
		return "the guard does not stop the request"
	case c.refusal != nil && !col.explains(c.refusal):
		return fmt.Sprintf("the request fails for another reason: %v", c.refusal)
	case c.refusal == nil && c.way.traits&(delivers|shows) == 0 && !c.goesElsewhere(col):
		return "the request reports success, and has no effect"
	}
	return ""
}

// goesElsewhere reports whether the server has chosen another shard for the cell's message.
func (c *cell) goesElsewhere(col *column) bool {
	return col == drained && (c.lists("/messages?key={id}", `"`+controlShard+`"`) || c.isHalfIn(controlShard))
}
