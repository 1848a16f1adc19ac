package torture

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/tools/export"
	"github.com/metaqio/metaq/internal/tools/export/table"
)

const exportName = "export"

func init() {
	register(feature{name: exportName, manage: exportTopic})
}

// exported is the state of an export, which each call continues.
type exported struct {
	target  objectstore.Store
	began   time.Duration
	skipped map[string]int64 // by shard, the messages that had expired at the beginning
	gaps    map[place]bool   // that have expired since
	files   map[string]bool  // that were read
	rows    map[int]int      // by the number of the message
}

func newExported(began time.Duration) exported {
	return exported{
		target: objectstore.Folder(vfs.NewMem(), "export"), began: began,
		skipped: map[string]int64{}, gaps: map[place]bool{}, files: map[string]bool{}, rows: map[int]int{},
	}
}

// exportTopic requires that the files have each message that was acknowledged before the run, and none more often than it is stored.
func exportTopic(a *actor) {
	x, e := stateOf[exported](a), a.operation("")
	if !a.complete(e, func() error { return a.exportPass(x) }) {
		return
	}
	if err := a.readExport(x); err != nil {
		a.fail("export", nil, "the files of %s cannot be read: %v", a.topic, err)
	}
	a.inspect(func(c *checker) { c.checkExport(e, x) })
}

// checkExport allows for retention only as far as the export has warned of it.
func (c *checker) checkExport(pass *event, x *exported) {
	skipped := maps.Clone(x.skipped)
	for _, m := range c.topic.messages {
		if most, _ := c.maxCopies(m); x.rows[m.number] > most {
			c.violate("export", nil, []*message{m}, "%s has %d rows, and its sends explain only %d", m, x.rows[m.number], most)
		}
		claimed := false
		c.checkCopied("export", pass, m, func(*event) bool { return x.rows[m.number] > 0 }, func(send *event) bool {
			if at := send.place; !x.gaps[at] && !claimed && skipped[at.shard] > 0 && at.offset < x.skipped[at.shard] && !c.displaced(m) &&
				!c.removals.on(at.shard).overlaps(send.start, pass.end) {
				claimed, skipped[at.shard] = true, skipped[at.shard]-1
			}
			return !c.topic.keptForEver() && (claimed || x.gaps[send.place])
		})
	}
}

// noteWarning reads which messages the export lacks.
func (x *exported) noteWarning(text string) {
	var at place
	var last, count int64
	if _, err := fmt.Sscanf(strings.Replace(text, ",", "", 1), "queue %d of shard %s offsets %d to %d", &at.queue, &at.shard, &at.offset, &last); err == nil {
		for ; at.offset <= last; at.offset++ {
			x.gaps[at] = true
		}
	}
	if _, err := fmt.Sscanf(text, "shard %s begins with the oldest messages that it still has: retention has removed %d", &at.shard, &count); err == nil {
		x.skipped[at.shard] = count
	}
}

// exportPass begins in a new place after a loss or the removal of a shard, as the errors advise.
func (a *actor) exportPass(x *exported) error {
	var outdated bool
	a.locked(func() {
		outdated = a.disturbed(x.began-aftermath, forever, func(e *event) bool { return e.kind == disaster || removesShard(e) || e.note == abandonment })
	})
	if x.target == nil || outdated {
		*x = newExported(a.now())
	}
	reader, err := a.connectReader()
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // it has only read
	exporter, err := export.Open(a.ctx, reader, x.target, export.Options{
		Topic: a.topic.name, Filter: "*", FileBytes: 1 << 20, Compression: "none", Grace: Patience, Now: time.Now,
		Warn: func(text string) {
			a.locked(func() { x.noteWarning(text) })
			a.log("%s is warned: %s", a.name, text)
		},
	})
	if err != nil {
		return err
	}
	return exporter.Pass(a.ctx)
}

func (a *actor) readExport(x *exported) error {
	for file, err := range x.target.Walk(a.ctx) {
		if err == nil && strings.HasSuffix(file.Name, ".parquet") && !export.Hidden(file.Name) && !x.files[file.Name] {
			x.files[file.Name], err = true, a.countRows(x, file.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *actor) countRows(x *exported, name string) error {
	content, size, err := x.target.Open(a.ctx, name, math.MaxInt32)
	if err != nil {
		return err
	}
	defer content.Close()
	rows, err := table.NewReader(content, size)
	for err == nil {
		var row table.Message
		if row, err = rows.Next(); err != nil {
			break
		}
		var padding string
		for _, property := range row.Properties {
			if property[0] == paddingProperty {
				padding = property[1]
			}
		}
		if m := a.identify(row.Body, padding); m != nil {
			x.rows[m.number]++
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
