package mirrorcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// A Comparison says what to compare.
type Comparison struct {
	Source, Target *Cluster
	Topics, Groups Filter
	// Full reads all records, and not only the newest of each partition.
	Full bool
	// Progress, which may be nil, is called about twice a second while records are read, and never concurrently.
	Progress func(Progress)
}

// Progress counts steps, each of which is a partition or a group's offset in one, and the records that were read on both sides.
type Progress struct{ Done, Steps, Records int64 }

const (
	// Sample is how many records of a partition are examined without [Comparison.Full].
	Sample = 100
	// parallel is how many partitions are read at once.
	parallel       = 8
	progressPeriod = 500 * time.Millisecond
)

// A run is one call of Check or Verify.
type run struct {
	*Comparison
	sources []*topic          // the chosen ones, by name
	targets map[string]*topic // those of them that the target has
	states  []string          // the target's topics in which a mirror keeps its progress
	read    atomic.Int64
	// sizeLimit is the limit on records that no topic of the target can raise.
	sizeLimit int64

	mu     sync.Mutex // guards report
	report Report
}

// begin chooses the topics, and reads their settings on both sides.
func (c *Comparison) begin(ctx context.Context) (*run, error) {
	for address := range c.Source.brokers {
		if _, same := c.Target.brokers[address]; same {
			return nil, fmt.Errorf("the source and the target are the same cluster: both have the broker %s", address)
		}
	}
	sources, err := c.Source.topics(ctx)
	if err != nil {
		return nil, err
	}
	targets, err := c.Target.topics(ctx)
	if err != nil {
		return nil, err
	}
	r := &run{Comparison: c, targets: map[string]*topic{}, report: Report{Full: c.Full}}
	r.states = slices.DeleteFunc(slices.Collect(maps.Keys(targets)), func(name string) bool { return !isMirrorProgress(name) })
	var left []string
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		switch {
		case isMirrorState(name):
		case isNeverCopied(name) || !c.Topics.passes(name):
			left = append(left, name)
		default:
			r.sources = append(r.sources, sources[name])
			r.report.Topics, r.report.Partitions = r.report.Topics+1, r.report.Partitions+len(sources[name].partitions)
			if targets[name] != nil {
				r.targets[name] = targets[name]
			}
		}
	}
	if len(left) > 0 {
		r.find(Note, KindCluster, "", "these topics are left out: %s", someOf(left))
	}
	if len(r.sources) == 0 {
		r.find(Problem, KindCluster, "", "the source shows no topic that the patterns choose: check them, and the user's rights")
	}
	if r.sizeLimit, err = c.Target.sizeLimit(ctx); err != nil {
		r.find(Note, KindCluster, "", "not examined: %v", err)
	}
	if err := c.Source.readSettings(ctx, r.sources); err != nil {
		return nil, err
	}
	return r, c.Target.readSettings(ctx, slices.Collect(maps.Values(r.targets)))
}

// readOffsets asks the target first, so that it has no copy of a record beyond the source's ends.
func (r *run) readOffsets(ctx context.Context) error {
	if err := r.Target.readOffsets(ctx, slices.Collect(maps.Values(r.targets))); err != nil {
		return err
	}
	return r.Source.readOffsets(ctx, r.sources)
}

func (r *run) find(level Level, kind, name, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Findings = append(r.report.Findings, Finding{level, kind, name, fmt.Sprintf(format, args...)})
}

func (r *run) findInPartition(level Level, p *partition, format string, args ...any) {
	r.find(level, KindTopic, p.topic.name, "partition %d: %s", p.number, fmt.Sprintf(format, args...))
}

func (r *run) examined(records int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Records += records
}

// records returns a cursor on all records or, without Full, on the newest n, and whether those are all.
func (r *run) records(ctx context.Context, of reader, n int) (_ *cursor, whole bool) {
	if r.Full {
		return of.all(), true
	}
	return of.newest(ctx, n)
}

// A step reads records and reports its findings.
type step func(context.Context) error

// finish runs the steps, and returns the report.
func (r *run) finish(ctx context.Context, steps []step) (*Report, error) {
	var done atomic.Int64
	ended := make(chan error)
	go func() {
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(parallel)
		for _, s := range steps {
			group.Go(func() error {
				defer done.Add(1)
				if err := ctx.Err(); err != nil {
					return err
				}
				return s(ctx)
			})
		}
		ended <- group.Wait()
	}()
	for tick := time.Tick(progressPeriod); ; {
		select {
		case <-tick:
			if r.Progress != nil {
				r.Progress(Progress{done.Load(), int64(len(steps)), r.read.Load()})
			}
		case err := <-ended:
			if err != nil {
				return nil, err
			}
			r.report.finish()
			return &r.report, nil
		}
	}
}
