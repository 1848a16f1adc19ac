package export

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/tools/export/table"
	"github.com/metaqio/metaq/metaqtest"
)

const topic = "orders"

// rig is a server whose clock stands at half past an hour, and a target.
type rig struct {
	*testing.T
	server   *metaqtest.Server
	client   *admin.Client
	location objectstore.Store
	first    time.Time    // the hour at the start
	now      atomic.Int64 // the exporter's clock, in ms
	sent     []string
	warnings []string
}

func newRig(t *testing.T, attributes ...string) *rig {
	t.Parallel()
	r := &rig{T: t, server: metaqtest.Start(t, metaqtest.StoppedClock()), location: objectstore.Folder(vfs.NewMem(), "lake")}
	r.server.CreateTopic(topic, 3, attributes...)
	r.server.Send(metaqtest.Message{Topic: "clock", Body: []byte("x")})
	now := r.server.Messages("clock")[0].Stored
	r.now.Store(now.UnixMilli())
	r.first = hourOf(now).Add(time.Hour)
	r.advance(r.first.Add(30 * time.Minute).Sub(now))
	r.client = connect(t, r.server.Addr())
	return r
}

func connect(t *testing.T, address string) *admin.Client {
	c, err := admin.Connect(t.Context(), address, admin.Options{Timeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func (r *rig) advance(d time.Duration) {
	r.server.Advance(d)
	r.now.Add(d.Milliseconds())
}

func (r *rig) hour(n int) time.Time { return r.first.Add(time.Duration(n) * time.Hour) }

// send sends messages to the queues in turn, and returns their bodies.
func (r *rig) send(n int) []string {
	for range n {
		i := len(r.sent)
		r.sent = append(r.sent, fmt.Sprintf("%06d", i))
		r.server.Send(metaqtest.Message{
			Topic: topic, Queue: i % 3, Body: []byte(r.sent[i]), Tag: []string{"even", "odd"}[i%2], Properties: map[string]string{"n": fmt.Sprint(i)},
		})
	}
	return r.sent[len(r.sent)-n:]
}

func (r *rig) options(change ...func(*Options)) Options {
	o := Options{
		Topic: topic, FileBytes: 1 << 20, Compression: "snappy", Grace: time.Minute,
		Now: func() time.Time { return time.UnixMilli(r.now.Load()) }, Warn: func(text string) { r.warnings = append(r.warnings, text) },
	}
	for _, c := range change {
		c(&o)
	}
	return o
}

func (r *rig) try(change ...func(*Options)) (Status, error) {
	e, err := Open(r.Context(), r.client, r.location, r.options(change...))
	if err != nil {
		return Status{}, err
	}
	err = e.Pass(r.Context())
	return e.Status(), err
}

func (r *rig) run(change ...func(*Options)) Status {
	r.Helper()
	s, err := r.try(change...)
	require.NoError(r, err)
	return s
}

func names(t testing.TB, p objectstore.Store) (all []string) {
	for f, err := range p.Walk(context.Background()) {
		require.NoError(t, err)
		all = append(all, f.Name)
	}
	slices.Sort(all)
	return all
}

// bodies reads all files below a prefix that a reader would, and sorts their bodies.
func bodies(t testing.TB, p objectstore.Store, prefix string) (all []string) {
	t.Helper()
	for _, name := range names(t, p) {
		if Hidden(name) || !strings.HasPrefix(name, prefix) {
			continue
		}
		content, err := p.Get(context.Background(), name, 1<<30)
		require.NoError(t, err)
		file, err := table.NewReader(bytes.NewReader(content), int64(len(content)))
		require.NoError(t, err, name)
		for m, err := file.Next(); !errors.Is(err, io.EOF); m, err = file.Next() {
			require.NoError(t, err, name)
			all = append(all, string(m.Body))
		}
	}
	slices.Sort(all)
	return all
}

func (r *rig) all() []string { return bodies(r, r.location, "") }

func (r *rig) in(hour int) []string { return bodies(r, r.location, hourDir(r.hour(hour))) }

// marked lists the hours that have a file whose name begins so.
func (r *rig) marked(prefix string) (hours []int) {
	for _, name := range names(r, r.location) {
		if hour, err := time.Parse("date=2006-01-02/hour=15", path.Dir(name)); err == nil && strings.HasPrefix(path.Base(name), prefix) {
			hours = append(hours, int(hour.Sub(r.first).Hours()))
		}
	}
	return slices.Compact(hours)
}
