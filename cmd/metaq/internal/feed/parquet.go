package feed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/base/orderkey"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/tools/export"
	"github.com/metaqio/metaq/internal/tools/export/table"
	"github.com/metaqio/metaq/message"
)

// maxFileBytes is four times the largest file of an export.
const maxFileBytes = 16 << 30

// Destination is the queues that messages go to, and how their keys choose one.
type Destination struct {
	Queues  []admin.Queue        // those of Options
	IndexOf func(key string) int // in Queues
	ByKeys  bool                 // the keys of a message without an order key choose its queue
}

// Replay is a [Source] that reads the rows of Parquet files, in the order of the file names.
type Replay struct {
	Client *admin.Client
	Destination
	Skip int // rows
	Warn func(text string)

	location objectstore.Store
	files    []objectstore.File // not begun
	file     objectstore.File
	content  objectstore.Content // of file; nil between files
	reader   *table.Reader       // of content
	row      int                 // the number of the last one, counted over all files
	limit    int                 // of a body at the servers; 0: not asked yet
}

// Open lists the files at an address, which is one file, a folder or a prefix of a bucket.
func (r *Replay) Open(ctx context.Context, address string) (*Source, error) {
	if err := r.list(ctx, address); err != nil {
		return nil, err
	}
	s := &Source{unit: "row", first: r.Skip + 1}
	for _, f := range r.files {
		s.size += f.Size
	}
	s.next = func() (item, error) {
		it, err := r.next(ctx, s)
		if err != nil {
			r.closeFile()
		}
		if err != nil && err != io.EOF { //nolint:errorlint // only the bare one is the end
			return item{number: max(r.row, r.Skip) + 1}, fmt.Errorf("%s: %v", r.file.Name, err) //nolint:errorlint // as above
		}
		return it, err
	}
	return s, nil
}

func (r *Replay) list(ctx context.Context, address string) (err error) {
	dir, name := address, ""
	if strings.Contains(address, "://") {
		if at, query, _ := strings.Cut(address, "?"); path.Ext(at) == ".parquet" {
			dir, name = path.Split(at)
			dir = strings.TrimSuffix(dir+"?"+query, "?")
		}
	} else if info, err := os.Stat(address); err != nil {
		return err
	} else if !info.IsDir() {
		dir, name = filepath.Dir(address), filepath.Base(address)
	}
	if r.location, err = objectstore.Open(dir, objectstore.Private, os.Getenv); err != nil || name != "" {
		r.files = []objectstore.File{{Name: name}}
		return err
	}
	for f, err := range r.location.Walk(ctx) {
		switch {
		case err != nil:
			return err
		case export.Hidden(f.Name):
		case strings.EqualFold(path.Ext(f.Name), ".parquet"):
			r.files = append(r.files, f)
		default:
			r.Warn(f.Name + " is left out: its name does not end with .parquet")
		}
	}
	if len(r.files) == 0 {
		return fmt.Errorf("%s has no .parquet file", r.location)
	}
	slices.SortFunc(r.files, func(a, b objectstore.File) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

func (r *Replay) next(ctx context.Context, s *Source) (item, error) {
	for {
		if r.reader == nil {
			if err := r.openNext(ctx, s); err != nil {
				return item{}, err
			}
			continue
		}
		m, err := r.reader.Next()
		if errors.Is(err, io.EOF) {
			r.closeFile()
			continue
		}
		if err != nil {
			return item{}, err
		}
		s.read.Add(r.file.Size / r.reader.Rows())
		if r.row >= r.Skip && m.Body != nil {
			return r.item(ctx, &m)
		}
		if r.row++; r.row > r.Skip {
			r.Warn(fmt.Sprintf("row %d, in %s, is left out: it has no body", r.row, r.file.Name))
		}
	}
}

// openNext begins the next file, or passes over a file whose rows are all skipped.
func (r *Replay) openNext(ctx context.Context, s *Source) error {
	if len(r.files) == 0 && r.row < r.Skip {
		return fmt.Errorf("the files have %d rows, fewer than --skip", r.row)
	}
	if len(r.files) == 0 {
		return io.EOF
	}
	r.file, r.files = r.files[0], r.files[1:]
	content, size, err := r.location.Open(ctx, r.file.Name, maxFileBytes)
	if err != nil {
		return err
	}
	r.content = content
	reader, err := table.NewReader(content, size)
	switch {
	case err != nil:
		return err
	case r.row+int(reader.Rows()) <= r.Skip || reader.Rows() == 0:
		r.row += int(reader.Rows())
		s.read.Add(r.file.Size)
		r.closeFile()
	default:
		r.reader = reader
	}
	return nil
}

func (r *Replay) closeFile() {
	if r.content != nil {
		_ = r.content.Close() // it was only read
	}
	r.content, r.reader = nil, nil
}

func (r *Replay) item(ctx context.Context, m *table.Message) (item, error) {
	properties := sending.ConfinePairs(m.Properties, r.Queues[0].Topic)
	out := &admin.Outgoing{ID: m.ID, Tag: m.Tag, Keys: strings.Join(m.Keys, " "), Properties: properties, Flag: m.Flag, Body: m.Body}
	queue := r.queue(m, out.Keys)
	if err := r.fit(ctx, out); err != nil {
		return item{}, err
	}
	r.row++
	return item{body: out.Body, number: r.row, last: true, message: out, queue: queue}, nil
}

// queue keeps the order of each order key, and otherwise of each exported queue.
func (r *Replay) queue(m *table.Message, keys string) int {
	if i := slices.IndexFunc(m.Properties, func(p [2]string) bool { return p[0] == message.PropertyShardingKey }); i >= 0 {
		return r.IndexOf(m.Properties[i][1])
	}
	switch same := slices.IndexFunc(r.Queues, func(q admin.Queue) bool { return q.Broker == m.Shard && q.ID == m.Queue }); {
	case r.ByKeys && keys != "":
		return r.IndexOf(keys)
	case same >= 0:
		return same
	case m.Shard == "": // the file does not say
		return r.row % len(r.Queues)
	}
	return orderkey.Queue(fmt.Append(nil, m.Shard, "/", m.Queue), len(r.Queues))
}
