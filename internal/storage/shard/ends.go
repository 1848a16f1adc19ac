package shard

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/message"
)

// endsFile has Ends as JSON, in gzip for its checksum.
const endsFile = "ends"

// Ends maps topic and queue to the queue's end offset at a start that may have lost messages (see Ahead). A missing queue ended at 0.
type Ends map[string]map[int32]message.QueueOffset

// ReadEnds gives what WriteEnds has kept; nil when there is nothing. A file that is damaged says that all queues ended at 0, which skips no message.
func ReadEnds(o Options) Ends {
	o.ensureDefaults()
	f, err := o.FS.Open(o.FS.PathJoin(o.Dir, endsFile))
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	ends := Ends{}
	if err != nil {
		return ends
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return ends
	}
	if text, err := io.ReadAll(z); err != nil || json.Unmarshal(text, &ends) != nil || ends == nil {
		return Ends{}
	}
	return ends
}

// WriteEnds keeps ends for the next starts, until RemoveEnds.
func WriteEnds(o Options, ends Ends) error {
	o.ensureDefaults()
	path := o.FS.PathJoin(o.Dir, endsFile)
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if err := errors.Join(json.NewEncoder(z).Encode(ends), z.Close()); err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	f, err := o.FS.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = packed.WriteTo(f)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		err = o.FS.Rename(path+".tmp", path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return syncFolder(o.FS, o.Dir)
}

// RemoveEnds deletes the stored [Ends], once consumers have had time to reconnect.
func RemoveEnds(o Options) error {
	o.ensureDefaults()
	if err := o.FS.Remove(o.FS.PathJoin(o.Dir, endsFile)); !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	return nil
}

// FirstStartAsReplica says that the shard's folder has never been opened with a network before. Its data, if any, are those of a single server.
func (s *Shard) FirstStartAsReplica() bool { return !s.alone() && s.node.Fresh() }
