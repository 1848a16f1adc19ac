package commitlog

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

// Repair works once through the pending damage, and reports whether any stays pending. A damaged frame is put back from memory, by its CRC
// if one byte is wrong, or from another replica. It is lost only if every replica has answered that it lacks the frame too. Any goroutine
// may call it.
func (l *Log) Repair(ctx context.Context, how Checker) (pending bool, err error) {
	for _, f := range slices.Backward(l.damage.findings()) { // the newest first, because their readers still wait
		select {
		case <-f.done: // it was part of the damage around another one
		default:
			err = errors.Join(err, l.repair(ctx, f, how))
		}
	}
	return len(l.damage.findings()) > 0, err
}

// repair treats the damage around a finding, and leaves pending what is neither repaired nor lost.
func (l *Log) repair(ctx context.Context, f *finding, how Checker) error {
	select {
	case l.damage.repairing <- struct{}{}:
		defer func() { <-l.damage.repairing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	found, err := l.survey(ctx, f.Span)
	if err != nil {
		return err
	}
	examined := f.Span
	for _, d := range found {
		examined = Span{min(examined.From, d.From), max(examined.To, d.To)}
	}
	since := f.since
	for _, other := range l.damage.findings() {
		if other.Overlaps(examined) && other.since.Before(since) {
			since = other.since
		}
	}
	var pending []*finding
	for _, d := range found {
		rest, err := l.repairPart(ctx, d, since, how)
		if errors.Is(err, ErrDropped) {
			continue
		}
		if err != nil {
			l.opts.Log.Error("a damaged part of the log could not be put back", "file", d.File, "position", int64(d.From), "error", err)
			rest = []Span{d.Span}
		}
		for _, s := range rest {
			pending = append(pending, l.newFinding(s, since))
		}
	}
	l.damage.replacePending(examined, pending)
	return context.Cause(ctx)
}

// repairPart repairs a damaged part, or declares it lost, and returns what has to wait.
func (l *Log) repairPart(ctx context.Context, d Damage, since time.Time, how Checker) (pending []Span, err error) {
	if err := l.loadDamage(ctx, &d); err != nil {
		return nil, err
	}
	if d.Bytes != nil && wholeFrames(d.Bytes, d.From) { // now it is as it should be
		return nil, nil
	}
	replicas := Replicas{Committed: l.Written()}
	if how.Replicas != nil {
		replicas = how.Replicas()
	}
	if b, source := l.original(&d, how.Sound); b != nil {
		err := l.restore(ctx, d.From, b, source)
		if err == nil || len(replicas.Peers) > 0 {
			return nil, err
		}
		l.opts.Log.Error("a damaged part of the log could not be put back", "file", d.File, "position", int64(d.From), "error", err)
	}
	fetch := fetcher{log: l, Replicas: replicas, damage: &d, since: since}
	if err := fetch.run(ctx); err != nil {
		return nil, err
	}
	rest := []Damage{d}
	if len(fetch.written) > 0 {
		if rest, err = l.survey(ctx, d.Span); err != nil {
			return nil, err
		}
	}
	for _, d := range rest {
		if err := l.loadDamage(ctx, &d); err != nil {
			return nil, err
		}
		switch {
		case fetch.doubt == nil && d.To <= replicas.Committed && !slices.ContainsFunc(fetch.written, d.Overlaps):
			l.declareLost(d, how.Found)
		case !l.isKnownLoss(&d):
			if l.pendingAt(d.To-1) == nil { // only the first time
				l.opts.Log.Error("the disk has damaged a part of the log, and no other replica has sent it yet: its readers wait", "file", d.File,
					"position", int64(d.From), "bytes", d.size(), "reason", d.Why, "replicas", fetch.doubt)
			}
			pending = append(pending, d.Span)
		}
	}
	return pending, nil
}

// loadDamage sets the bytes of a damaged part, unless they are too many.
func (l *Log) loadDamage(ctx context.Context, d *Damage) (err error) {
	if d.Bytes == nil && d.size() <= maxInspectedBytes {
		d.Bytes, _, err = l.readDamage(ctx, d.Span)
	}
	return err
}

// original returns what was written to a damaged part, or nil when that is not known without another replica.
func (l *Log) original(d *Damage, sound func(Frame) bool) (_ []byte, source string) {
	if b, ok := l.ring.copyOut(nil, d.From, d.size()); ok && wholeFrames(b, d.From) {
		return b, FromMemory
	}
	b := slices.Clone(d.Bytes)
	if _, ok := mend(b, d.From, sound); ok {
		return b, FromChecksum
	}
	return nil, ""
}

// wholeFrames reports whether frames fill b, which lies at a position.
func wholeFrames(b []byte, pos message.Position) bool {
	for len(b) >= HeaderSize {
		h, why := checkHeader(b, pos, int64(len(b)))
		if why != "" || checkSum(&h, b) != "" {
			return false
		}
		b, pos = b[h.Size:], h.end()
	}
	return len(b) == 0
}

// part returns the bytes of a span within the damaged part.
func (d *Damage) part(s Span) []byte { return d.Bytes[s.From-d.From : s.To-d.From] }

// changedChunks lists the chunks of a loss in a damaged part that are no longer as they were.
func (s *loss) changedChunks(d *Damage) (changed []Span) {
	if s.sums == nil || d.Bytes == nil {
		return nil
	}
	for chunk := range s.chunks() {
		if d.Overlaps(chunk) && !(d.contains(chunk) && s.unchanged(chunk, d.part(chunk))) {
			changed = append(changed, chunk)
		}
	}
	return changed
}

// isKnownLoss reports whether a damaged part was declared lost, and has not changed since.
func (l *Log) isKnownLoss(d *Damage) bool {
	old := l.lossAt(d.From)
	return old != nil && old.Span == d.Span && old.changedChunks(d) == nil
}

// declareLost has reads of a damaged part fail for good, except for what found does not return.
func (l *Log) declareLost(d Damage, found func(Damage) []Span) {
	next := &loss{Span: d.Span}
	for _, old := range l.lossesIn(d.Span) {
		for _, s := range old.changedChunks(&d) {
			d.Changed = join(d.Changed, s)
		}
		for _, s := range old.bad { // further damage can hide what the earlier damage has shown
			if s.Overlaps(d.Span) {
				next.bad = join(next.bad, Span{max(s.From, d.From), min(s.To, d.To)})
			}
		}
	}
	if d.Bytes != nil {
		for chunk := range d.chunks() {
			next.sums = append(next.sums, crc32.Checksum(d.part(chunk), castagnoli))
			l.compareChunk(&d, chunk)
		}
	}
	for _, s := range found(d) {
		next.bad = join(next.bad, s)
	}
	l.damage.update(func() {
		l.damage.losses = append(slices.DeleteFunc(l.damage.losses, func(old *loss) bool { return old.Overlaps(d.Span) }), next)
	})
}

// compareChunk adds one of the chunks of a damaged part to Intact or Changed, if its sum is known.
func (l *Log) compareChunk(d *Damage, chunk Span) {
	want, from := l.sums.get(chunk.From), chunkStart(chunk.From)
	if want == 0 {
		return
	}
	whole, err := make([]byte, 0, chunkBytes), error(nil)
	if chunk.size() < chunkBytes { // the rest belongs to intact frames
		if whole, err = l.read(whole, from, chunkBytes); err != nil {
			return
		}
	}
	whole = whole[:chunkBytes]
	copy(whole[chunk.From-from:], d.part(chunk))
	if crc32.Checksum(whole, castagnoli) == want {
		d.Intact = join(d.Intact, chunk)
	} else {
		d.Changed = join(d.Changed, chunk)
	}
}

// restore writes the original bytes of whole frames where the disk has changed them, and syncs them. Every other byte that it writes stays
// as it is, so a power cut leaves no more damage than there was.
func (l *Log) restore(ctx context.Context, pos message.Position, b []byte, source string) error {
	span := Span{pos, pos + message.Position(len(b))}
	l.dropMu.Lock() // nothing is cut, dropped or compressed meanwhile
	defer l.dropMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	written := l.Written()
	if span.To > written {
		return ErrDropped
	}
	s, err := l.pin(pos)
	if err != nil {
		return err
	}
	defer func() { _ = s.release() }() // change has its own file
	if err := l.expandDamaged(ctx, s); err != nil {
		return err
	}
	from, b, err := l.fillPages(ctx, span, b, written)
	if err != nil {
		return err
	}
	err = s.change(func(f vfs.File) error {
		if _, err := f.WriteAt(b, int64(from-s.start)); err != nil {
			return err
		}
		return f.Sync()
	})
	if err == nil && pos == s.start {
		err = s.readFirst()
	}
	if err != nil {
		return err
	}
	l.damage.update(func() {
		l.damage.marks = slices.DeleteFunc(l.damage.marks, span.contains)
		l.damage.losses = slices.DeleteFunc(l.damage.losses, func(s *loss) bool { return span.contains(s.Span) })
	})
	l.recordRepair(span, source)
	return nil
}

// fillPages extends the bytes of a span to whole pages, but not beyond a limit. A page that the disk cannot read can only be written as a whole.
func (l *Log) fillPages(ctx context.Context, s Span, b []byte, limit message.Position) (message.Position, []byte, error) {
	pages := Span{s.From &^ (pageBytes - 1), min((s.To+pageBytes-1)&^(pageBytes-1), limit)}
	whole, unreadable, err := l.readDamage(ctx, pages)
	if err != nil || unreadable != nil && l.opts.Alone { // the error may pass, and nobody else has the neighbours
		return s.From, b, err
	}
	copy(whole[s.From-pages.From:], b)
	return pages.From, whole, nil
}

// expandDamaged gives a segment its plain form, if it is compressed. On a replica, what the disk cannot read becomes zeros, and is fetched later.
// REQUIRES: dropMu held; the segment is acquired.
func (l *Log) expandDamaged(ctx context.Context, s *segment) error {
	if s.compressed.Load() == 0 {
		return nil
	}
	if err := l.checkFreeSpace(s.path, s.size); err != nil {
		return err
	}
	if l.opts.Alone {
		return s.expand()
	}
	return l.inspect(s.start, func(int) error { return ctx.Err() }, func(c *inspection) error { return s.expandFrom(c.scan.seg) })
}

// restoreBlocks writes blocks of a compressed segment once more, at their offsets in its file.
func (l *Log) restoreBlocks(s *segment, blocks map[int64][]byte) {
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if now, _ := l.find(s.start); len(blocks) == 0 || now != s || s.compressed.Load() == 0 { // the file may be gone
		return
	}
	f, err := l.opts.FS.OpenReadWrite(s.path+compressedSuffix, vfs.WriteCategoryUnspecified)
	if err == nil {
		for _, off := range slices.Sorted(maps.Keys(blocks)) {
			_, failed := f.WriteAt(blocks[off], off)
			err = cmp.Or(err, failed)
		}
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		l.opts.Log.Error("a damaged part of the log could not be put back", "file", s.name(), "error", err)
		return
	}
	for _, off := range slices.Sorted(maps.Keys(blocks)) {
		from := s.start + message.Position(blockNumber(blocks[off])*blockBytes)
		l.recordRepair(Span{from, min(from+blockBytes, s.end())}, FromChecksum)
	}
}
