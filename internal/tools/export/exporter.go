package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/filter"
)

// shardsAtOnce bounds the memory: each shard has a row group and some pulls.
const shardsAtOnce = 4

// Options describe what to export.
type Options struct {
	Topic       string
	Group       string // whose offsets follow the export; may be empty
	Filter      string // see ParseFilter
	From, Until time.Time

	FileBytes   int64  // before compression
	Compression string // one of table.Compressions
	// Grace is how far the clocks of the servers and of this machine may differ.
	Grace time.Duration
	// Bodies reads from the application's store of large bodies.
	Bodies func(ctx context.Context, ref string) ([]byte, error)

	Now  func() time.Time
	Warn func(text string) // is called by one goroutine at a time
}

// Status is the progress of an export.
type Status struct {
	Messages int64 `json:"messages"` // in published files
	Files    int64 `json:"files"`
	Bytes    int64 `json:"bytes"`
	// Lost counts messages that the servers no longer had, those without their body, and those in queues that cannot be read.
	Lost int64 `json:"lost"`
	// Misdated counts messages that are not in the hour of their store time, because a clock was wrong.
	Misdated      int64     `json:"misdated"`
	CompleteUntil time.Time `json:"complete_until"`

	Read int64 `json:"-"` // offsets, with filtered and unpublished ones
	Left int64 `json:"-"` // offsets of the current pass
}

// Exporter is one run of an export. Status may be called concurrently; the other methods must be called by one goroutine.
type Exporter struct {
	Options
	client   *admin.Client
	location objectstore.Store
	filter   filter.Filter
	sparse   bool // the topic is compacted, so missing offsets are no loss
	manifest manifest
	shards   map[string]*shard

	mu     sync.Mutex // guards the following, and calls of Warn
	status Status

	identity atomic.Pointer[identity] // nil until it is read from the target
}

// ParseFilter reads tags that are joined by ||, or else a SQL92 condition.
func ParseFilter(text string) (filter.Filter, error) {
	kind := filter.TypeTag
	for tag := range strings.SplitSeq(text, "||") {
		if strings.ContainsAny(strings.TrimSpace(tag), " \t\r\n=<>") {
			kind = filter.TypeSQL92
		}
	}
	return new(filter.Parser).Parse([]byte(kind), []byte(text))
}

// Open begins an export in an empty location, or continues the export that the location contains.
func Open(ctx context.Context, c *admin.Client, p objectstore.Store, o Options) (e *Exporter, err error) {
	e = &Exporter{Options: o, client: c, location: p, shards: map[string]*shard{}}
	if e.filter, err = ParseFilter(o.Filter); err != nil {
		return nil, fmt.Errorf("filter: %w", err)
	}
	route, err := c.Route(ctx, o.Topic)
	if err != nil {
		return nil, err
	}
	topic, err := c.Topic(ctx, o.Topic)
	if _, refused := errors.AsType[*admin.Error](err); err != nil && !refused { // Apache RocketMQ may refuse to tell a reader the attributes
		return nil, err
	}
	e.sparse = slices.ContainsFunc(topic.Brokers, func(b admin.TopicConfig) bool {
		return strings.EqualFold(b.Attributes["cleanup.policy"], "compaction")
	})
	return e, e.openTarget(ctx, route)
}

// Status returns the current numbers.
func (e *Exporter) Status() Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.status
	for _, shard := range e.shards {
		s.Left += shard.left.Load()
	}
	return s
}

func (e *Exporter) update(change func(*Status)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change(&e.status)
}

func (e *Exporter) warn(format string, args ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.Warn(fmt.Sprintf(format, args...))
}

// Pass exports what the topic has now, and closes the hours that are complete. A shard that fails does not stop the others.
func (e *Exporter) Pass(ctx context.Context) error {
	began := e.Now()
	route, err := e.client.Route(ctx, e.Topic)
	if err == nil {
		err = e.register(ctx, route)
	}
	if err != nil {
		return err
	}
	if e.Group != "" {
		defer e.join(ctx, route)()
	}
	names := slices.Sorted(maps.Keys(e.shards))
	errs, permits := make([]error, len(names)), make(chan struct{}, shardsAtOnce)
	var running sync.WaitGroup
	for i, name := range names {
		running.Go(func() {
			permits <- struct{}{}
			defer func() { <-permits }()
			if err := e.shards[name].export(ctx, began); err != nil {
				errs[i] = fmt.Errorf("shard %s: %w", name, err)
			}
		})
	}
	running.Wait()
	return cmp.Or(context.Cause(ctx), errors.Join(append(errs, e.closeHours(ctx))...))
}
