package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

const (
	version  = 1
	idLayout = "20060102T150405.000Z"
	// maxObjectBytes is above any frame that nodes can exchange.
	maxObjectBytes = 256 << 20
	// A manifest has an item of about 250 bytes for each object.
	maxManifestBytes = 512 << 20
	maxManifestItems = 1 << 21
)

var (
	// ErrDamaged says that a file of a backup is missing, or is not what was stored.
	ErrDamaged = errors.New("the backup is damaged")

	shardName = regexp.MustCompile(`^[^/\\+\x00]{1,255}$`)
	digest    = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Manifest describes one backup. It lists every object that a restore needs, including objects that earlier backups have copied.
type Manifest struct {
	Series  string                       `json:"series"`
	Time    time.Time                    `json:"time"`
	Cluster string                       `json:"cluster"`
	Format  int                          `json:"format"`
	Names   map[string]map[string]string `json:"names,omitempty"`
	Shards  []*Shard                     `json:"shards"` // the control shard first

	ClusterID string    `json:"cluster_id,omitempty"`
	Copy      time.Time `json:"copy,omitzero"` // see backup.Cut
}

// Shard is a contiguous part of a shard's log, with the bases from which views can be folded.
type Shard struct {
	Name         string `json:"name"`
	Epoch        int    `json:"epoch,omitempty"` // 0 for the control shard, and in the backups of older releases
	SegmentBytes int64  `json:"segment_bytes"`
	RingBytes    int64  `json:"ring_bytes"`
	Bases        []Base `json:"bases"` // oldest first
	Log          []Part `json:"log"`
}

// Base is a snapshot that [shard.Shard.WriteBase] has written. The zero value means that the log is complete from its beginning.
type Base struct {
	Start    message.Position `json:"start"`
	Position message.Position `json:"position"`
	Time     time.Time        `json:"time,omitzero"` // no entry before Position is newer
	Objects  []Object         `json:"objects,omitempty"`
}

// Object is a compressed file, named by the digest of its content.
type Object struct {
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
	Stored int64  `json:"stored"`
}

// Part is consecutive frames of one segment.
type Part struct {
	Object
	From  message.Position `json:"from"`
	First uint64           `json:"first"` // index
	Last  shard.Mark       `json:"last"`
}

func (p Part) end() message.Position { return p.From + message.Position(p.Bytes) }

// ID returns the name of the backup. IDs sort by time.
func (m *Manifest) ID() string { return m.Time.UTC().Format(idLayout) }

// Since returns the earliest time to which the backup can be restored, or zero if all logs are complete from their beginning.
func (m *Manifest) Since() (since time.Time) {
	for _, s := range m.Shards {
		if t := s.Bases[0].Time; t.After(since) {
			since = t
		}
	}
	return since
}

// Size returns the total size of the objects, uncompressed and as stored.
func (m *Manifest) Size() (bytes, stored int64) {
	for o := range m.objects {
		bytes, stored = bytes+o.Bytes, stored+o.Stored
	}
	return bytes, stored
}

func (m *Manifest) objects(yield func(Object) bool) {
	for _, s := range m.Shards {
		for _, b := range s.Bases {
			if slices.ContainsFunc(b.Objects, func(o Object) bool { return !yield(o) }) {
				return
			}
		}
		if slices.ContainsFunc(s.Log, func(p Part) bool { return !yield(p.Object) }) {
			return
		}
	}
}

func (m *Manifest) shard(name string) *Shard {
	if i := slices.IndexFunc(m.Shards, func(s *Shard) bool { return s.Name == name }); i >= 0 {
		return m.Shards[i]
	}
	return nil
}

// end returns the position after the last backed-up part of the log.
func (s *Shard) end() message.Position {
	if n := len(s.Log); n > 0 {
		return s.Log[n-1].end()
	}
	if n := len(s.Bases); n > 0 {
		return s.Bases[n-1].Start
	}
	return 0
}

// continues reports whether a part follows the log without a gap.
func (s *Shard) continues(last, next Part) bool {
	return next.First == last.Last.Index+1 &&
		(next.From == last.end() || int64(next.From) == (int64(last.end())/s.SegmentBytes+1)*s.SegmentBytes)
}

// hasBaseFrom reports whether the newest base starts at or after a position.
func (s *Shard) hasBaseFrom(start message.Position) bool {
	return len(s.Bases) > 0 && s.Bases[len(s.Bases)-1].Start >= start
}

// covers reports whether the log has all that a base needs.
func (s *Shard) covers(b Base) bool {
	return b.Position <= s.end() && (len(s.Log) == 0 && b.Start == 0 || len(s.Log) > 0 && s.Log[0].From <= b.Start)
}

func (s *Shard) check(complete bool) error {
	if s == nil || !shardName.MatchString(s.Name) || s.Name == "." || s.Name == ".." || s.SegmentBytes <= 0 {
		return errors.New("a shard has no valid name or size")
	}
	for i, p := range s.Log {
		if p.From < 0 || int64(p.From)%s.SegmentBytes+p.Bytes > s.SegmentBytes || i > 0 && !s.continues(s.Log[i-1], p) {
			return fmt.Errorf("the log of shard %s has a gap before position %d", s.Name, p.From)
		}
	}
	if complete && (len(s.Bases) == 0 || slices.ContainsFunc(s.Bases, func(b Base) bool { return !s.covers(b) })) {
		return fmt.Errorf("the log of shard %s does not reach its base", s.Name)
	}
	return nil
}

// envelope is the file of a manifest.
type envelope struct {
	Version  int             `json:"version"`
	SHA256   string          `json:"sha256"`
	Manifest json.RawMessage `json:"manifest"`
}

func sum(b []byte) string {
	s := sha256.Sum256(b)
	return hex.EncodeToString(s[:])
}

func (m *Manifest) encode() ([]byte, error) {
	b, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if b, err = json.Marshal(envelope{version, sum(b), b}); err != nil {
		return nil, err
	}
	if err := cmp.Or(bounded.Check(len(b), maxManifestBytes, "bytes"), bounded.Check(bounded.CountJSON(b).Items, maxManifestItems, "items in lists")); err != nil {
		return nil, fmt.Errorf("no restore would read the manifest: %w", err)
	}
	return b, nil
}

// decode reads and checks a manifest. That of an unfinished backup is not complete.
func decode(b []byte, complete bool) (*Manifest, error) {
	var e envelope
	m := new(Manifest)
	err := bounded.UnmarshalJSON(b, &e, maxManifestItems)
	switch {
	case err != nil:
	case e.Version > version:
		return nil, fmt.Errorf("it has version %d, and this program reads up to %d: use the release that wrote it", e.Version, version)
	case e.SHA256 != sum(e.Manifest):
		err = errors.New("its checksum is wrong")
	default:
		if err = json.Unmarshal(e.Manifest, m); err == nil {
			err = m.check(complete)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return m, nil
}

func (m *Manifest) check(complete bool) error {
	if len(m.Shards) == 0 || m.Format < 1 {
		return errors.New("it has no shard or no format")
	}
	for _, s := range m.Shards {
		if err := s.check(complete); err != nil {
			return err
		}
	}
	for o := range m.objects {
		if !digest.MatchString(o.SHA256) || o.Bytes <= 0 || o.Bytes > maxObjectBytes {
			return fmt.Errorf("%.70q of %d bytes is no object", o.SHA256, o.Bytes)
		}
	}
	return nil
}
