package archiveread

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/object"
	"github.com/metaqio/metaq/internal/storage/view/archive"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// chunkBytes is about how much one request fetches.
const chunkBytes = 1 << 20

// Reader reads the archive of one shard. It is safe for concurrent use.
type Reader struct {
	// Requests counts the reads of the bucket, and Bytes what they have fetched.
	Requests, Bytes atomic.Int64

	view   *archive.View
	cache  *Cache
	config func() *config.Config
	log    *slog.Logger
	ctx    context.Context //nolint:containedctx // requests outlast their readers, and end with Close
	cancel context.CancelFunc
	work   sync.WaitGroup
	ahead  atomic.Int32  // reads ahead that are under way
	recent atomic.Uint64 // the series that was read last

	mu                  sync.Mutex // guards the following
	requests            map[partKey]*request
	problem             *refusal.Error
	problemAt, loggedAt time.Time
}

// New creates a reader. cache may be nil.
func New(view *archive.View, cache *Cache, conf func() *config.Config, log *slog.Logger) *Reader {
	if cache == nil {
		cache = NewCache()
	}
	r := &Reader{view: view, cache: cache, config: conf, log: log, requests: map[partKey]*request{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close ends the requests, and waits for them.
func (r *Reader) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.work.Wait()
}

// Entries fills dst with consecutive index entries of a queue, from the first that the archive has at or behind an offset. It returns 0 if there is none.
func (r *Reader) Entries(permit *diskbudget.Permit, topic string, id int32, from message.QueueOffset, dst []queue.Entry) (n int, err error) {
	s := r.view.Of(topic)
	for archived := s.Queue(id); n < len(dst); {
		if from = max(from, archived.From); from >= archived.End {
			break
		}
		list, err := r.messagesFrom(permit, s, id, from)
		if err != nil && n == 0 {
			return 0, err
		}
		before := n
		for ; n < len(dst) && len(list) > 0 && (n == 0 || list[0].Offset == from); n, list = n+1, list[1:] {
			m := &list[0]
			dst[n], from = queue.Entry{Position: m.Position, Offset: m.Offset, Tag: m.Tag, Size: int32(len(m.Record))}, m.Offset+1
			if m.Aborted {
				dst[n].Size = 0
			}
		}
		if n == before || permit == nil || !r.needsMoreEntries(dst[:n]) {
			break
		}
	}
	return n, nil
}

// needsMoreEntries reports whether entries are too few for a full response. Decompressing unneeded blocks would evict others from the
// cache.
func (r *Reader) needsMoreEntries(entries []queue.Entry) bool {
	bytes := 0
	for i := range entries {
		bytes += int(entries[i].Size)
	}
	return bytes < r.config().MaxPullBytes/2
}

// messagesFrom returns the messages of the block that has an offset, or else the next one, from that offset on.
func (r *Reader) messagesFrom(permit *diskbudget.Permit, s *archive.Series, id int32, offset message.QueueOffset) (object.Messages, error) {
	b, ok := r.cache.expanded.Find(func(_ partKey, b *block) bool {
		return b.reader == r && b.series == s.ID && b.queue == id && b.messages[0].Offset <= offset && offset <= b.messages[len(b.messages)-1].Offset
	})
	if ok {
		return b.messages.From(offset), nil
	}
	o, t, i, err := r.locate(permit, s, id, offset)
	if err != nil || o == nil {
		return nil, err
	}
	if first, last := chunkOf(t, i); permit != nil && i == first {
		r.readAhead(permit.Group(), s, id, t.Blocks[last].End)
	}
	list, err := r.block(permit, s, o, t, i)
	return list.From(offset), err
}

// locate finds the block that has an offset of a queue, or else the next one. The object is nil if there is none.
func (r *Reader) locate(permit *diskbudget.Permit, s *archive.Series, id int32, offset message.QueueOffset) (o *entry.Object, t *object.Table, i int, err error) {
	if _, o, err = r.view.Search(s, s.Live, func(o *entry.Object) bool { return archive.EndOf(o, id) > offset }); err != nil || o == nil {
		return nil, nil, 0, err
	}
	if t, err = r.table(permit, o); err != nil {
		return nil, nil, 0, err
	}
	if i = t.ByOffset(id, offset); i < 0 {
		return nil, nil, 0, r.failed(o, fmt.Errorf("%w: it lacks offset %d of queue %d", object.ErrDamaged, offset, id))
	}
	return o, t, i, nil
}

func (r *Reader) table(permit *diskbudget.Permit, o *entry.Object) (*object.Table, error) {
	p, err := r.fetch(permit, o, o.Bytes-o.TableBytes, o.TableBytes)
	if err != nil {
		return nil, err
	}
	return p.table, nil
}

// chunkOf returns the first and the last block of the chunk that has a block: those of its queue that begin in the same part of the file.
func chunkOf(t *object.Table, i int) (first, last int) {
	same := func(k int) bool {
		return k >= 0 && k < len(t.Blocks) && t.Blocks[k].Queue == t.Blocks[i].Queue && t.Blocks[k].At/chunkBytes == t.Blocks[i].At/chunkBytes
	}
	for first = i; same(first - 1); {
		first--
	}
	for last = i; same(last + 1); {
		last++
	}
	return first, last
}

// chunk returns the stored bytes from a block on.
func (r *Reader) chunk(permit *diskbudget.Permit, o *entry.Object, t *object.Table, i int) ([]byte, error) {
	first, last := chunkOf(t, i)
	at := t.Blocks[first].At
	p, err := r.fetch(permit, o, at, t.Blocks[last].Part.End()-at)
	if err != nil {
		return nil, err
	}
	return p.bytes[t.Blocks[i].At-at:], nil
}

// block decompresses a block, and charges the block's size to the permit.
func (r *Reader) block(permit *diskbudget.Permit, s *archive.Series, o *entry.Object, t *object.Table, i int) (object.Messages, error) {
	b := &t.Blocks[i]
	key := partKey{o.Name, b.At}
	if cached, ok := r.cache.expanded.Get(key); ok && cached.reader == r {
		return cached.messages, nil
	}
	stored, err := r.chunk(permit, o, t, i)
	if err != nil {
		return nil, err
	}
	list, err := b.Expand(&r.cache.codec, stored)
	if err != nil {
		return nil, r.failed(o, err)
	}
	if permit != nil {
		permit.Charge(int64(b.Plain))
	}
	const messageBytes, least = 48, 16 << 10 // the cache is searched from end to end, so it must not get many small blocks
	r.cache.expanded.Put(key, &block{r, s.ID, b.Queue, list}, int64(max(b.Plain+messageBytes*len(list), least)), r.cache.quarter())
	r.recent.Store(s.ID)
	return list, nil
}

// readAhead fetches the chunk with an offset in the background, unless too much is being fetched that way.
func (r *Reader) readAhead(group string, s *archive.Series, id int32, offset message.QueueOffset) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil || offset >= s.Queue(id).End || r.ahead.Load() >= maxRequests {
		return
	}
	r.ahead.Add(1)
	r.work.Go(func() {
		defer r.ahead.Add(-1)
		permit := r.cache.requests.ReleasedPermit(group)
		if o, t, i, err := r.locate(permit, s, id, offset); err == nil && o != nil {
			_, _ = r.chunk(permit, o, t, i) // the reader that needs it gets the error
		}
	})
}

// AppendCached appends the records of the first entries, as far as expanded blocks have them, and returns their number.
func (r *Reader) AppendCached(dst []byte, entries []queue.Entry) (_ []byte, n int) {
	for n < len(entries) {
		list, _ := r.cached(entries[n].Position)
		before := n
		for ; n < len(entries) && len(list) > 0; list = list[1:] {
			if e := &entries[n]; list[0].Position == e.Position {
				dst, n = append(dst, list[0].Record[:min(int(e.Size), len(list[0].Record))]...), n+1
			}
		}
		if n == before {
			break
		}
	}
	return dst, n
}

// cached returns the messages of an expanded block from the one at a position on, and their series.
func (r *Reader) cached(pos message.Position) (list object.Messages, series uint64) {
	b, ok := r.cache.expanded.Find(func(_ partKey, b *block) bool { return b.reader == r && b.messages.At(pos) != nil })
	if !ok {
		return nil, 0
	}
	return b.messages.At(pos), b.series
}

// Record returns the record at a position, which must not be changed. If the archive has none there, the error is [commitlog.ErrDropped].
func (r *Reader) Record(permit *diskbudget.Permit, pos message.Position) ([]byte, error) {
	all := slices.DeleteFunc(r.view.All(), func(s *archive.Series) bool { return s.Deleted || s.First == s.Next || s.Last < pos })
	list, id := r.cached(pos)
	if list == nil {
		id = r.recent.Load() // a caller has usually just read the position that it names
	}
	if i := slices.IndexFunc(all, func(s *archive.Series) bool { return s.ID == id }); i >= 0 && list != nil {
		return list[0].Record, nil
	} else if i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	var failed error
	for _, s := range all {
		switch list, err := r.messagesAt(permit, s, pos); {
		case len(list) > 0:
			return list[0].Record, nil
		case err != nil && refusal.Of(err).Reason == refusal.Unavailable:
			return nil, err
		case err != nil: // a broken object of one topic must not stop the readers of another
			failed = err
		}
	}
	if failed != nil {
		return nil, failed
	}
	return nil, fmt.Errorf("%w: position %d is not in the archive either", commitlog.ErrDropped, pos)
}

// messagesAt returns the messages of a series' block from the one at a position on; none if the series has no message there.
func (r *Reader) messagesAt(permit *diskbudget.Permit, s *archive.Series, pos message.Position) (object.Messages, error) {
	_, o, err := r.view.Search(s, s.First, func(o *entry.Object) bool { return o.Last >= pos }) // expired ones too: a lease may outlast its message
	if err != nil || o == nil || o.First > pos {
		return nil, err
	}
	t, err := r.table(permit, o)
	if err != nil || t.PageOf(pos) < 0 {
		return nil, err
	}
	page := &t.Pages[t.PageOf(pos)]
	stored, err := r.fetch(permit, o, page.At, int64(page.Stored))
	if err != nil {
		return nil, err
	}
	id, err := page.QueueOf(&r.cache.codec, stored.bytes, pos)
	if err != nil {
		return nil, r.failed(o, err)
	}
	i := t.ByPosition(id, pos)
	if i < 0 {
		return nil, nil
	}
	list, err := r.block(permit, s, o, t, i)
	if err != nil {
		return nil, err
	}
	return list.At(pos), nil
}
