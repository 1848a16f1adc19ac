package restore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/tools/archive"
)

type object = map[string]any

// running is a single server whose data folder is "data" on a disk in memory.
type running struct {
	*server.Server
	t    *testing.T
	api  *apiclient.Client
	stop func()
}

func start(t *testing.T, disk vfs.FS) *running {
	t.Helper()
	n := testcluster.NewNode(t)
	n.Start(t.Context(), testcluster.Config{
		Settings:  map[string]string{"data": "data", "segment-bytes": "1MiB", "ring-bytes": "4MiB", "max-message-bytes": "64KiB"},
		Configure: func(o *server.Options) { o.Disk = disk },
	})
	return &running{n.WaitOpen(), t, &apiclient.Client{Address: n.Addr()}, n.Close}
}

func (r *running) do(line string, in, out any) {
	r.t.Helper()
	method, path, _ := strings.Cut(line, " ")
	require.NoError(r.t, r.api.Do(r.t.Context(), method, path, in, out), line)
}

func (r *running) send(topic string, bodies ...string) {
	r.t.Helper()
	for _, body := range bodies {
		r.do("POST /topics/"+topic+"/messages", apiclient.Bytes(body), nil)
	}
}

// fill adds about so many segments of 1 MiB to the log.
func (r *running) fill(segments int) {
	r.t.Helper()
	body := make([]byte, 60<<10)
	for range 18 * segments {
		for i := range body {
			body[i] = byte(rand.Uint32())
		}
		r.send("filler", string(body))
	}
}

// dropOld has retention delete all segments but the newest ones.
func (r *running) dropOld() {
	r.t.Helper()
	log := r.Broker().Shard().Log()
	want := log.Segments()[len(log.Segments())-2].Start
	r.do("PATCH /settings", object{"retention-bytes": "2MiB"}, nil)
	require.Eventually(r.t, func() bool { return log.Start() >= want }, time.Minute, 10*time.Millisecond)
	r.do("PATCH /settings", object{"retention-bytes": "0"}, nil)
}

func (r *running) bodies(topic string) (bodies []string) {
	r.t.Helper()
	list, err := apiclient.All[struct{ Body string }](r.t.Context(), r.api, "/topics/"+topic+"/messages", 0)
	require.NoError(r.t, err)
	for _, m := range list {
		bodies = append(bodies, m.Body)
	}
	return bodies
}

func (r *running) tryBackup(p objectstore.Store) (archive.Created, error) {
	return (&archive.Archive{Store: p}).Create(r.t.Context(), archive.NewServer(r.api, 0, time.Minute))
}

func (r *running) backUp(p objectstore.Store) archive.Created {
	r.t.Helper()
	made, err := r.tryBackup(p)
	require.NoError(r.t, err)
	require.False(r.t, moment().Before(made.Time)) // which also gives the next backup another ID
	return made
}

// moment returns a time that lies between the entries before and after the call.
func moment() time.Time {
	at := time.UnixMilli(time.Now().UnixMilli())
	for time.Now().UnixMilli() == at.UnixMilli() {
		continue
	}
	return at
}

func newPlace() objectstore.Store { return objectstore.Folder(vfs.NewMem(), "place") }

func restoreTo(ctx context.Context, disk vfs.FS, p objectstore.Store, id string, at time.Time) error {
	plan, err := (&archive.Archive{Store: p}).Plan(ctx, id, at)
	if err == nil {
		_, err = Run(ctx, plan, Options{Folder: "data", Disk: disk})
	}
	return err
}

func restored(t *testing.T, p objectstore.Store, at time.Time) *running {
	t.Helper()
	disk := vfs.NewMem()
	require.NoError(t, restoreTo(t.Context(), disk, p, "", at))
	return start(t, disk)
}

// problems verifies all backups.
func problems(t *testing.T, p objectstore.Store) (all []string) {
	t.Helper()
	verdicts, err := (&archive.Archive{Store: p}).Verify(t.Context())
	require.NoError(t, err)
	for _, v := range verdicts {
		for _, problem := range v.Problems {
			all = append(all, fmt.Sprint(v.ID, ": ", problem))
		}
	}
	return all
}
