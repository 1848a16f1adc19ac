package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// probeTime is how long a new address of the archive has to answer.
const probeTime = 4 * time.Second

// archive is a node's access to the archive, which its shards share.
type archive struct {
	cache *archiveread.Cache

	mu      sync.Mutex // guards the following
	address string
	bucket  config.Bucket
}

// openBucket returns the archive's bucket at an address, without making a request.
func (n *Server) openBucket(address string) (config.Bucket, error) {
	data, _ := filepath.Abs(n.opts.Settings.Data) // without a working folder nothing is inside
	switch inside, _ := filepath.Rel(data, address); {
	case address == "":
		return nil, nil
	case n.opts.OpenArchive != nil:
		return n.opts.OpenArchive(address), nil
	case strings.Contains(address, "://") && !strings.HasPrefix(address, "file:"):
	case !filepath.IsAbs(address):
		return nil, errors.New("write s3://BUCKET/PREFIX, https://HOST/BUCKET/PREFIX, the absolute path of a folder, or unset")
	case filepath.IsLocal(inside):
		return nil, errors.New("the folder is inside the data folder")
	default:
		return mountedFolder{objectstore.Folder(disk.Default, address)}, nil
	}
	return objectstore.Open(address, objectstore.Private, os.Getenv)
}

// mountedFolder is a folder that is never created again: after the loss of a mount, objects would go to the disk below.
type mountedFolder struct{ objectstore.Store }

// Put implements [config.Bucket].
func (f mountedFolder) Put(ctx context.Context, name string, content []byte) error {
	if _, err := os.Stat(f.String()); err != nil {
		return fmt.Errorf("mount or create the folder of the archive: %w", err)
	}
	return f.Store.Put(ctx, name, content)
}

// bucketOf returns the archive for a value of the setting. After a wrong value the last one stays in force.
func (n *Server) bucketOf(address string) (config.Bucket, error) {
	a := &n.archive
	a.mu.Lock()
	defer a.mu.Unlock()
	if address == a.address {
		return a.bucket, nil
	}
	bucket, err := n.openBucket(address)
	a.address = address
	if err != nil {
		return a.bucket, fmt.Errorf("setting %s: %w", daemon.Archive, err)
	}
	a.bucket = bucket
	return bucket, nil
}

// configureArchive sets what brokers need for the archive and for compression.
func (n *Server) configureArchive(c *broker.Config, s daemon.Settings) {
	var err error
	if c.Archive, err = n.bucketOf(s.Archive); err != nil {
		n.log.Error("the archive stays as it was", "error", err)
	}
	c.ArchiveOwner, c.ArchiveGrace = n.archiveOwner(), s.ArchiveGrace
	c.ClusterID, c.FormerClusters = n.nodeRecord.Cluster, n.nodeRecord.Former
	c.CompressAfter = func() time.Duration { return n.compressAfter(s.CompressAfter) }
}

// archiveOwner names the folder of new objects, so that people can tell clusters of one name apart.
func (n *Server) archiveOwner() string {
	id := n.nodeRecord.Cluster
	if id == "" && n.data != nil {
		id = n.data.Node.ID
	}
	return n.opts.Settings.Cluster + "-" + strings.ToLower(cmp.Or(id[:min(len(id), 12)], "0"))
}

// prepareArchive checks a new address of the archive. It refuses one that is unusable, or that would leave archived messages unreadable.
func (n *Server) prepareArchive(ctx context.Context, values map[string]string) error {
	address, changes := values[daemon.Archive]
	if address == daemon.Unset {
		address = n.settings().Configured.Archive
	}
	if !changes || address == n.settings().Archive {
		return nil
	}
	bucket, err := n.openBucket(address)
	if err == nil {
		err = n.checkBucket(ctx, bucket)
	}
	if err != nil {
		return &refusal.Error{Reason: refusal.InvalidParameter, Setting: daemon.Archive, Text: fmt.Sprintf("%s: %v; nothing was changed", daemon.Archive, err)}
	}
	if bucket == nil {
		return nil
	}
	return n.broker.RequireFormat(ctx, entry.FormatArchive)
}

func (n *Server) checkBucket(ctx context.Context, bucket config.Bucket) error {
	use, err := n.archival.ArchiveInUse(ctx)
	switch {
	case err != nil:
		return err
	case bucket == nil && use.Topic != "":
		return fmt.Errorf("topic %s needs it: delete it or remove its retention.time, and wait until `metaq archive topics` shows no objects", use.Topic)
	case bucket == nil && use.Expired > 0:
		return fmt.Errorf("expired objects are not deleted yet (%d): wait for archive-grace (%v) to pass, or shorten it", use.Expired, n.settings().ArchiveGrace)
	case bucket == nil:
		return nil
	}
	if folder, ok := bucket.(mountedFolder); ok {
		bucket = folder.Store // which creates it
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	name, content, got := "probe-"+rand.Text(), []byte("MetaQ checks its archive"), make([]byte, 5)
	if err := bucket.Put(ctx, name, content); err != nil {
		return err
	}
	if err := errors.Join(bucket.ReadAt(ctx, name, got, 6), bucket.Delete(ctx, name)); err != nil {
		return err
	}
	if !bytes.HasPrefix(content[6:], got) {
		return fmt.Errorf("%s does not return what was stored", bucket)
	}
	for _, name := range use.Newest {
		if err := bucket.ReadAt(ctx, name, got, 0); err != nil {
			return fmt.Errorf("copy the objects there first: %s: %w", name, err)
		}
	}
	return nil
}
