package commitlog

import (
	"errors"
	"fmt"
	iofs "io/fs"

	"github.com/metaqio/metaq/message"
)

// SegmentBytes is the size of the log's segments: what its files have, or for a new log what was asked for.
func (l *Log) SegmentBytes() int64 { return l.opts.SegmentBytes }

// keepSize has a log that exists go on with segments of the size that it has, whatever is asked for: where its frames lie depends on it.
func (o *Options) keepSize() error {
	files, _, err := listFiles(o.FS, o.Dir)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var last, plain message.Position = -1, -1
	distance, longest := int64(0), int64(0)
	for _, f := range files {
		longest = max(longest, f.plainBytes())
		if d := int64(f.start - last); last >= 0 && (distance == 0 || d < distance) {
			distance = d
		}
		last = f.start
		if !f.compressed {
			plain = f.start
		}
	}
	if last < 0 || longest == 0 || o.KnownSize && longest <= o.SegmentBytes {
		return nil
	}
	memory, err := o.inMemory(plain)
	if err != nil {
		return err
	}
	size := longest // files are made with their full size
	if memory {     // but in memory, where they are as long as what is in them
		size = max(o.SegmentBytes, longest)
		if distance != 0 && (distance%o.SegmentBytes != 0 || longest > o.SegmentBytes) {
			size = distance
		}
	}
	if size != o.SegmentBytes && int64(last)%size == 0 {
		o.Log.Info("log keeps the size of its segments; segment-bytes is for new logs", "dir", o.Dir, "segment_bytes", o.SegmentBytes, "keeps", size)
		o.SegmentBytes = size
	}
	return nil
}

// inMemory reports whether the files of the log, of which one begins at a position, belong to an in-memory disk.
func (o *Options) inMemory(start message.Position) (bool, error) {
	f, err := o.FS.Open(o.FS.PathJoin(o.Dir, segmentName(start)))
	if err != nil {
		return false, fmt.Errorf("open segment: %w", err)
	}
	memory := inMemory(f)
	return memory, f.Close()
}
