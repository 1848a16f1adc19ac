package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/objectstore"
)

// Names in the target. Spark, Hive and pyarrow skip those that begin with an underscore or a dot.
const (
	stateDir      = "_export"
	manifestName  = stateDir + "/export.json"
	identityName  = stateDir + "/topic.json"
	watermarkName = stateDir + "/complete.json"
	shardsDir     = stateDir + "/shards" // an empty file for each shard that hours wait for
	successName   = "_SUCCESS"
	lostPrefix    = "_LOST-"
)

// format is the version of the files in stateDir.
const format = 1

// manifest says what a target is an export of.
type manifest struct {
	Format int       `json:"format"`
	Topic  string    `json:"topic"`
	Filter string    `json:"filter,omitempty"`
	From   time.Time `json:"from,omitzero"`
	First  time.Time `json:"first_hour"`
}

// identity says which topic of the manifest's name it is.
type identity struct {
	ID uint64 `json:"id,string"` // 0: it has none
}

// watermark says that all hours before one are closed.
type watermark struct {
	Until time.Time `json:"until"`
}

// plan is one step of a shard: a file, or the move to a later hour.
type plan struct {
	Hour   time.Time `json:"hour"`
	Rows   int64     `json:"rows"` // 0: there is no file
	Queues []span    `json:"queues"`
	Lost   []loss    `json:"lost,omitempty"`
}

// span is the offsets of a queue in a plan.
type span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`             // excluded
	Last int64 `json:"last,omitempty"` // the store time of the message before To, in ms, by which a later run recognizes the queue
	// Unread is where the queue ended when its messages were last reported as left out, because it could not be read.
	Unread int64 `json:"unread,omitempty"`
}

// loss is offsets whose messages or bodies could not be exported.
type loss struct {
	Queue    int32     `json:"queue"`
	From     int64     `json:"from"`
	To       int64     `json:"to"`        // excluded
	LastHour time.Time `json:"last_hour"` // that the messages may belong to
	Cause    string    `json:"cause"`
}

func hourOf(t time.Time) time.Time { return t.UTC().Truncate(time.Hour) }

func hourDir(hour time.Time) string { return hour.Format("date=2006-01-02/hour=15") }

// safeName makes a file name of a shard's name. A leading underscore or dot would hide the file.
func safeName(shard string) string {
	name := url.QueryEscape(shard)
	if strings.IndexAny(name, "_.") == 0 {
		return fmt.Sprintf("%%%02X%s", name[0], name[1:])
	}
	return name
}

func planName(shard string, sequence int64) string {
	return fmt.Sprintf("%s/plans/%s/%010d.json", stateDir, safeName(shard), sequence)
}

func fileName(shard string, sequence int64, hour time.Time) string {
	return fmt.Sprintf("%s/%s-%010d.parquet", hourDir(hour), safeName(shard), sequence)
}

var ownFile = regexp.MustCompile(`^(.+)-\d{10}\.parquet$`)

// Hidden reports whether table readers skip a file, given its name within the target.
func Hidden(name string) bool {
	return strings.Contains("/"+name, "/_") || strings.Contains("/"+name, "/.")
}

// Limits of the files in which an export keeps its state. The largest have an item for each queue of a shard, and for each loss.
const (
	maxStateBytes = 512 << 20
	maxStateItems = 1 << 22
)

func getJSON(ctx context.Context, p objectstore.Store, name string, into any) error {
	content, err := p.Get(ctx, name, maxStateBytes)
	if _, large := errors.AsType[*bounded.Error](err); err != nil && !large {
		return err
	}
	if err == nil {
		err = bounded.UnmarshalJSON(content, into, maxStateItems)
	}
	if err != nil {
		return fmt.Errorf("%s in %s is damaged; restore the file, or export to a new place: %w", name, p, err)
	}
	return nil
}

// createJSON fails with [io/fs.ErrExist] if the name is taken.
func createJSON(ctx context.Context, p objectstore.Store, name string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return objectstore.PutNew(ctx, p, name, append(content, '\n'))
}
