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

// Copies of a data folder have the same catalog, so a mark in the archive says which of them may delete. Each leadership writes a new token
// into the log and then into the mark. Every other copy then finds a token that its log does not have.

// marks has one record, under markKey, while the shard has objects of its own. Part of the on-disk format.
const (
	marks   = records.Table[markRecord]("archive-marks")
	markKey = "mark"
)

const (
	maxTokens    = 16 // a request of an earlier leader may still store an older one
	maxMarkBytes = 4 << 10
)

type markRecord struct {
	Name   string   `json:"name"`
	Tokens []string `json:"tokens"`                  // the newest last
	Folder uint64   `json:"folder,omitempty,string"` // identifies the folder of a single server on its disk
}

// mark is the content of the file in the archive.
type mark struct {
	Token   string `json:"token"`
	Cluster string `json:"cluster,omitempty"` // the cluster that takes over from this one accepts the mark, whose token its log may lack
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

// withMark runs f alone among the users of the mark. f gets a context that bounds its requests.
func (s *Service) withMark(ctx context.Context, f func(context.Context, config.Bucket) error) error {
	select {
	case s.marking <- struct{}{}:
		defer func() { <-s.marking }()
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

// checkOwner succeeds if the shard may delete its objects. It renews a mark that this leadership has not written.
func (u *uploader) checkOwner(ctx context.Context) error {
	return u.withMark(ctx, func(ctx context.Context, bucket config.Bucket) error {
		record := u.markRecord()
		found, err := u.readMark(ctx, bucket, record)
		if err != nil || found != "" && found == u.token {
			return err
		}
		if !slices.Contains(record.Tokens, u.token) || u.token == u.stored { // else the last attempt has failed
			if u.token, err = u.addToken(ctx, record, found); err != nil {
				return err
			}
		}
		if err = u.writeMark(ctx, bucket, record.Name, u.token); err == nil {
			u.stored = u.token
		}
		return err
	})
}

// markRecord returns the stored record, or the one to begin with. Only the copies of a folder with objects have to choose the same name.
func (s *Service) markRecord() markRecord {
	if row, ok := marks.Get(s.records, markKey); ok {
		return row.Value
	}
	name := s.folder() + "/owner"
	if !s.ownsObjects() {
		name = fmt.Sprintf("%s-%016x", name, rand.Uint64())
	}
	return markRecord{Name: name}
}

func (s *Service) ownsObjects() bool {
	return len(s.store.Archive.Planned()) > 0 ||
		slices.ContainsFunc(s.store.Archive.All(), func(series *archive.Series) bool { return max(series.First, series.Own) < series.Next })
}

// readMark returns the token in the archive, which is empty if there is no mark. It fails unless the shard owns its objects.
func (s *Service) readMark(ctx context.Context, bucket config.Bucket, record markRecord) (token string, _ error) {
	var found mark
	switch content, err := bucket.Get(ctx, record.Name, maxMarkBytes); {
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

// checkNewest tells an archive whose mark was not copied from a wrong address.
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

// addToken stores a new token in the log. The one that the archive has stays valid, however often the mark cannot be written.
func (s *Service) addToken(ctx context.Context, record markRecord, found string) (string, error) {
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
	if err := s.records.WriteSynced(ctx, marks.Put(markKey, record)); err != nil { // a shard that lost the token would take itself for a copy
		return "", err
	}
	return token, nil
}

func (s *Service) writeMark(ctx context.Context, bucket config.Bucket, name, token string) error {
	content, err := json.Marshal(mark{token, s.store.Config().ClusterID})
	if err == nil {
		err = bucket.Put(ctx, name, content)
	}
	if err != nil {
		return fmt.Errorf("store %s: %w", name, err)
	}
	return nil
}

// removeMark deletes the mark of a shard that has no objects of its own.
func (s *Service) removeMark(ctx context.Context) error {
	row, ok := marks.Get(s.records, markKey)
	if !ok {
		return nil
	}
	err := s.withMark(ctx, func(ctx context.Context, bucket config.Bucket) error {
		if found, err := s.readMark(ctx, bucket, row.Value); err != nil || found == "" {
			return err
		}
		return bucket.Delete(ctx, row.Value.Name)
	})
	if err != nil && !isUnowned(err) && !errors.Is(err, config.ErrNoArchive) {
		return err
	}
	return s.records.Write(ctx, marks.Delete(markKey))
}

// Settle makes a shard that does not own its objects their owner or, with disown, leaves them to the other copy. It reports whether there was such a doubt.
func (s *Service) Settle(ctx context.Context, disown bool) (settled bool, _ error) {
	if !s.ownsObjects() {
		return false, nil
	}
	err := s.withMark(ctx, func(ctx context.Context, bucket config.Bucket) error {
		record := s.markRecord()
		_, err := s.readMark(ctx, bucket, record)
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
		return s.writeMark(ctx, bucket, record.Name, token)
	})
	if settled && err == nil {
		s.recheck.Store(true)
	}
	return settled, err
}

// Disown keeps a copy from ever deleting the objects that its shard has so far.
func (s *Service) Disown(ctx context.Context) error {
	if len(s.store.Archive.All()) == 0 && len(s.store.Archive.Planned()) == 0 && marks.Len(s.records) == 0 {
		return nil // the shard keeps its data format
	}
	return s.store.Do(ctx, &entry.DisownObjects{}, &entry.PutRecord{Table: string(marks), Key: markKey})
}
