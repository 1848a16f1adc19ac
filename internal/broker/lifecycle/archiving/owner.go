package archiving

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/archive"
)

// Copies of a data folder have the same catalog, so an owner file in the archive says which copy may delete objects. Each new leader writes
// a new token into the log and then into the owner file. Every other copy then finds a token that its own log does not have.

// ownerRecords has one record, under ownerKey, while the shard has objects of its own. Part of the on-disk format.
const (
	ownerRecords = records.Table[ownerRecord]("archive-marks")
	ownerKey     = "mark"
)

const (
	maxTokens         = 16 // a request of an earlier leader may still store an older one
	maxOwnerFileBytes = 4 << 10
)

type ownerRecord struct {
	Name   string   `json:"name"`
	Tokens []string `json:"tokens"`                  // the newest last
	Folder uint64   `json:"folder,omitempty,string"` // identifies the folder of a single server on its disk
}

// ownerFile is the content of the file in the archive that says which copy of a shard owns the objects.
type ownerFile struct {
	Token   string `json:"token"`
	Cluster string `json:"cluster,omitempty"` // a cluster that takes over from this one accepts the file, even if its log lacks the token
}

// The errors of a shard that does not own its objects.
var (
	ErrStale = errors.New("a copy of this server owns the archive, so this one only reads it. " +
		"Run `metaq archive claim` on the one that is to delete the objects, and `metaq archive disown` on the other")
	ErrMoved = errors.New("the data folder was moved or copied, so no object of the archive is deleted. " +
		"Run `metaq archive claim` if the original no longer runs, and else `metaq archive disown`")
	ErrElsewhere = errors.New("the archive lacks the objects of this shard, so nothing is stored there. Check the address and the mount: " +
		"all nodes need the same bucket, or a folder that they share. If the objects are lost, run `metaq archive disown`")
)

func isUnowned(err error) bool {
	return errors.Is(err, ErrStale) || errors.Is(err, ErrMoved) || errors.Is(err, ErrElsewhere)
}

// withOwnerFile runs f with exclusive access to the owner file. f gets a context that limits the time of its requests.
func (s *Service) withOwnerFile(ctx context.Context, f func(context.Context, config.Bucket) error) error {
	select {
	case s.ownerFileLock <- struct{}{}:
		defer func() { <-s.ownerFileLock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	bucket := s.store.Config().Archive
	if bucket == nil {
		return config.ErrNoArchive
	}
	ctx, cancel := context.WithTimeout(ctx, 2*putTime)
	defer cancel()
	return f(ctx, bucket)
}

// checkOwner succeeds if the shard may delete its objects. It rewrites the owner file if the current leader has not written it yet.
func (u *uploader) checkOwner(ctx context.Context) error {
	return u.withOwnerFile(ctx, func(ctx context.Context, bucket config.Bucket) error {
		record := u.ownerRecord()
		found, err := u.readOwnerFile(ctx, bucket, record)
		if err != nil || found != "" && found == u.token {
			return err
		}
		if !slices.Contains(record.Tokens, u.token) || u.token == u.stored { // else the last attempt has failed
			if u.token, err = u.addToken(ctx, record, found); err != nil {
				return err
			}
		}
		if err = u.writeOwnerFile(ctx, bucket, record.Name, u.token); err == nil {
			u.stored = u.token
		}
		return err
	})
}

// ownerRecord returns the stored record, or the one to begin with. Only the copies of a folder with objects have to choose the same name.
func (s *Service) ownerRecord() ownerRecord {
	if row, ok := ownerRecords.Get(s.records, ownerKey); ok {
		return row.Value
	}
	name := s.folder() + "/owner"
	if !s.ownsObjects() {
		name = fmt.Sprintf("%s-%016x", name, rand.Uint64())
	}
	return ownerRecord{Name: name}
}

func (s *Service) ownsObjects() bool {
	return len(s.store.Archive.Planned()) > 0 ||
		slices.ContainsFunc(s.store.Archive.All(), func(series *archive.Series) bool { return max(series.First, series.Own) < series.Next })
}

// readOwnerFile returns the token in the archive's owner file, or "" if there is no such file. It fails unless the shard owns its objects.
func (s *Service) readOwnerFile(ctx context.Context, bucket config.Bucket, record ownerRecord) (token string, _ error) {
	var found ownerFile
	switch content, err := bucket.Get(ctx, record.Name, maxOwnerFileBytes); {
	case errors.Is(err, fs.ErrNotExist):
		if err := s.checkNewest(ctx, bucket); err != nil {
			return "", err
		}
	case err != nil:
		return "", fmt.Errorf("read %s: %w", record.Name, err)
	case json.Unmarshal(content, &found) != nil, !slices.Contains(record.Tokens, found.Token) && !slices.Contains(s.store.Config().FormerClusters, found.Cluster):
		return "", ErrStale
	}
	if record.Folder != 0 && s.folderID != 0 && record.Folder != s.folderID {
		return "", ErrMoved
	}
	return found.Token, nil
}

// checkNewest distinguishes an archive that was copied without its owner file from a wrong archive address.
func (s *Service) checkNewest(ctx context.Context, bucket config.Bucket) error {
	name := s.Newest()
	if name == "" || !s.ownsObjects() {
		return nil
	}
	err := readFirstByte(ctx, bucket, name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w (%w)", ErrElsewhere, err)
	}
	return err
}

// addToken stores a new token in the log. The token in the archive stays valid, however often writing the owner file fails.
func (s *Service) addToken(ctx context.Context, record ownerRecord, found string) (string, error) {
	token := fmt.Sprintf("%016x", rand.Uint64())
	record.Tokens = slices.DeleteFunc(slices.Clone(record.Tokens), func(t string) bool { return t == found })
	if found != "" {
		record.Tokens = append(record.Tokens, found)
	}
	record.Tokens = append(record.Tokens[max(len(record.Tokens)-maxTokens+1, 0):], token)
	record.Folder = s.folderID
	if s.store.Replicated() { // each node has a folder of its own
		record.Folder = 0
	}
	if err := s.records.WriteSynced(ctx, ownerRecords.Put(ownerKey, record)); err != nil { // a shard that lost the token would take itself for a copy
		return "", err
	}
	return token, nil
}

func (s *Service) writeOwnerFile(ctx context.Context, bucket config.Bucket, name, token string) error {
	content, err := json.Marshal(ownerFile{token, s.store.Config().ClusterID})
	if err == nil {
		err = bucket.Put(ctx, name, content)
	}
	if err != nil {
		return fmt.Errorf("store %s: %w", name, err)
	}
	return nil
}

// removeOwnerFile deletes the owner file of a shard that has no objects of its own.
func (s *Service) removeOwnerFile(ctx context.Context) error {
	row, ok := ownerRecords.Get(s.records, ownerKey)
	if !ok {
		return nil
	}
	err := s.withOwnerFile(ctx, func(ctx context.Context, bucket config.Bucket) error {
		if found, err := s.readOwnerFile(ctx, bucket, row.Value); err != nil || found == "" {
			return err
		}
		return bucket.Delete(ctx, row.Value.Name)
	})
	if err != nil && !isUnowned(err) && !errors.Is(err, config.ErrNoArchive) {
		return err
	}
	return s.records.Write(ctx, ownerRecords.Delete(ownerKey))
}

// Settle makes a shard the owner of objects that it does not own or, with disown, leaves the objects to the other copy of the shard. It
// reports whether the ownership was in doubt.
func (s *Service) Settle(ctx context.Context, disown bool) (settled bool, _ error) {
	if !s.ownsObjects() {
		return false, nil
	}
	err := s.withOwnerFile(ctx, func(ctx context.Context, bucket config.Bucket) error {
		record := s.ownerRecord()
		_, err := s.readOwnerFile(ctx, bucket, record)
		if !isUnowned(err) || errors.Is(err, ErrElsewhere) && !disown {
			return err
		}
		settled = true
		if disown {
			return s.Disown(ctx)
		}
		token, err := s.addToken(ctx, record, "")
		if err != nil {
			return err
		}
		return s.writeOwnerFile(ctx, bucket, record.Name, token)
	})
	if settled && err == nil {
		s.recheck.Store(true)
	}
	return settled, err
}

// Disown prevents this copy of a shard from ever deleting the objects that exist so far.
func (s *Service) Disown(ctx context.Context) error {
	if len(s.store.Archive.All()) == 0 && len(s.store.Archive.Planned()) == 0 && ownerRecords.Len(s.records) == 0 {
		return nil // the shard keeps its data format
	}
	return s.store.Do(ctx, &entry.DisownObjects{}, &entry.PutRecord{Table: string(ownerRecords), Key: ownerKey})
}
