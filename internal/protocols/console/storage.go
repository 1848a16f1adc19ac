package console

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func (v *view) storage() (*ui.Page, error) {
	status, err := v.Archival.ArchiveStatus(v.ctx, v.caller)
	topics, errTopics := v.Archival.TopicSpaces(v.ctx, v.caller, manage.Paging{Limit: manage.MaxLimit})
	held, errHeld := v.Manage.Holders(v.ctx, v.caller, manage.HolderQuery{Paging: manage.Paging{Limit: manage.MaxLimit}})
	if err = cmp.Or(err, errTopics, errHeld); err != nil {
		return nil, err
	}
	p := v.LivePage("Storage", "What topics take on the disks and in the archive.")
	address := kit.Mono(status.Address)
	if status.Address == "" {
		address = kit.Text(v.T("None: the disks keep all messages"))
	}
	if slices.ContainsFunc(status.Shards, func(s archival.ShardArchive) bool { return s.Holds }) {
		p.Add(ui.Notice{
			Tone: ui.Warn, Title: v.T("Old segments stay on the disks until the archive has their messages."),
			Actions: []ui.Link{v.button(admission.RecoverShard, ui.Bad, "Give up these messages", at("storage", "give-up"))},
		})
	}
	if slices.ContainsFunc(status.Shards, func(s archival.ShardArchive) bool { return s.Unowned }) {
		p.Add(ui.Notice{
			Tone: ui.Warn, Title: v.T("This server does not own its objects in the archive, and deletes none."),
			Actions: []ui.Link{
				v.button(admission.RecoverShard, ui.Bad, "Claim the objects", at("storage", "claim")),
				v.button(admission.RecoverShard, ui.Bad, "Disown the objects", at("storage", "disown")),
			},
		})
	}
	totals := ui.Facts{v.Fact("Archive", address), v.Fact("On each replica", bytesOf(status.DiskBytes)), v.Fact("In the archive", bytesOf(status.ArchiveBytes))}
	return p.Add(v.missing(status.Missing), v.Card("Total", totals), v.Card("Shards", v.shardSpace(status.Shards)), v.Card("Holders", v.holders(held.Items)),
		v.Card("Topics", v.topicSpace(topics.Items, topics.Total)), v.Card("Owners", v.ownerSpace(status.Owners))), nil
}

func bytesOf(n int64) ui.Cell { return kit.Figure(kit.Size(float64(n))) }

func (v *view) shardSpace(list []archival.ShardArchive) *ui.Table {
	t := v.Table("Shard", "Without compression", "On each replica", "In the archive", "Waits for upload", "State")
	for _, s := range list {
		state, waiting := v.Badge(ui.Neutral, "Working"), kit.Figure("")
		if s.Problem != "" {
			state = v.Badge(ui.Bad, "Failing").WithNote(s.Problem)
		}
		if s.WaitingSeconds > 0 {
			waiting = kit.Figure(v.Duration(s.WaitingSeconds))
		}
		t.Add(kit.Text(s.Shard), bytesOf(s.LogBytes), bytesOf(s.DiskBytes), optional(s.ArchiveBytes, kit.Size), waiting, state)
	}
	return t
}

// topicSpace lists the largest of all topics. Unless the reader sorts them, those of users come first.
func (v *view) topicSpace(list []archival.TopicSpace, all int) *ui.Table {
	t := v.Table("Topic", "Without compression", "Share of each replica", "Of that, beyond the log", "In the archive", "Owner", "Messages are kept for", "Oldest archived message")
	t.Empty = v.Empty("No topic has messages.", "metaq archive topics")
	system := v.Manage.SystemTopics()
	slices.SortFunc(list, func(a, b archival.TopicSpace) int { return cmp.Compare(a.Topic, b.Topic) })
	list = kit.Sorted(v.Kit, t, list, []kit.Order[archival.TopicSpace]{
		{Name: "name", Value: nil},
		{Name: "bytes", Value: func(s archival.TopicSpace) float64 { return float64(s.Bytes) }},
		{Name: "disk", Value: func(s archival.TopicSpace) float64 { return float64(s.DiskBytes) }},
		{Name: "retained", Value: func(s archival.TopicSpace) float64 { return float64(s.RetainedBytes) }},
		{Name: "archive", Value: func(s archival.TopicSpace) float64 { return float64(s.ArchiveBytes) }},
	})
	if v.Param("sort") == "" {
		t.Columns[0].Sorted, t.Columns[0].URL = "", v.Here("sort", "name")
		list = kit.HighestFirst(list, func(s archival.TopicSpace) float64 { return float64(s.DiskBytes + s.ArchiveBytes) })
		list = kit.HighestFirst(list, func(s archival.TopicSpace) float64 { return map[bool]float64{false: 1}[system(s.Topic)] })
	}
	for _, s := range kit.Paged(v.Kit, t, "page", kit.PageRows, list) {
		name, oldest := topicName(s.Topic).To(v.existingAt("topic", s.Topic)), kit.Text("")
		if system(s.Topic) {
			name.Note = v.T("System topic")
		}
		if !s.Oldest.IsZero() {
			oldest = v.When(s.Oldest)
		}
		kept := v.keptFor(s.Compacted, s.KeepsUnconsumed, entry.RetentionTime(map[string]string{entry.AttributeRetentionTime: s.Retention}))
		t.Add(name, bytesOf(s.Bytes), bytesOf(s.DiskBytes), optional(s.RetainedBytes, kit.Size), optional(s.ArchiveBytes, kit.Size), kit.Text(s.Owner), kept, oldest)
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.LeftOut(all-len(list)) + " " + v.T("Topics are compressed together, so a share assumes that all compress alike."))
	return t
}

func (v *view) ownerSpace(list []archival.OwnerSpace) *ui.Table {
	t := v.Table("Owner", "Topics", "On each replica", "In the archive")
	t.Empty = v.Empty("No topic has messages.", "metaq archive status")
	for _, o := range kit.Paged(v.Kit, t, "owners", kit.CardRows, list) {
		t.Add(kit.Text(cmp.Or(o.Owner, v.T("Without an owner"))), kit.Number(o.Topics), bytesOf(o.DiskBytes), optional(o.ArchiveBytes, kit.Size))
	}
	return t
}

func (v *view) giveUpUnarchived() (*action, error) {
	lost, err := v.Archival.GiveUpUnarchived(v.ctx, v.caller, archival.GiveUpRequest{DryRun: true})
	t := v.Table("Topic", "Messages")
	t.Empty = v.Empty("No segment stays for the archive.", "metaq archive status")
	for _, topic := range slices.Sorted(maps.Keys(lost.Messages)) {
		t.Add(topicName(topic), kit.Number(lost.Messages[topic]))
	}
	return &action{
		title: v.T("Give up these messages"), back: at("storage"), danger: true, preview: []ui.Block{t}, undo: v.T("This cannot be undone."),
		effect: v.T("Deletes the old segments although the archive lacks their messages. What it has stays, and later messages are archived as before."),
		do: func() error {
			_, err := v.Archival.GiveUpUnarchived(v.ctx, v.caller, archival.GiveUpRequest{})
			return err
		},
	}, err
}

func (v *view) claimArchive() (*action, error) {
	return v.settleArchive(archival.OwnerRequest{}, &action{
		title: v.T("Claim the objects"), undo: v.T("Another copy of this server can claim them back."),
		effect: v.T("This server then deletes the objects that it no longer needs, even if its other copies still read them."),
	}), nil
}

func (v *view) disownArchive() (*action, error) {
	return v.settleArchive(archival.OwnerRequest{Disown: true}, &action{
		title: v.T("Disown the objects"), undo: v.T("This cannot be undone."),
		effect: v.T("This server then reads these objects and never deletes them. It owns the objects that it uploads later."),
	}), nil
}

func (v *view) settleArchive(r archival.OwnerRequest, a *action) *action {
	a.back, a.danger = at("storage"), true
	a.do = func() error {
		_, err := v.Archival.SettleArchive(v.ctx, v.caller, r)
		return err
	}
	return a
}

func (v *view) retention(attributes map[string]string) ui.Cell {
	t := entry.Topic{Attributes: attributes}
	return v.keptFor(t.Compacted(), t.KeepsUnconsumed(), entry.RetentionTime(attributes))
}

// keptFor returns a cell with a topic's own retention time, or else the server's.
func (v *view) keptFor(compacted, keepsUnconsumed bool, own time.Duration) ui.Cell {
	kept, _ := units.ParseDuration(v.setting("retention-time").Value)
	switch {
	case compacted && (own == 0 || own == entry.Forever):
		return kit.Text(v.T("The newest of each key, for ever"))
	case compacted:
		return kit.Text(v.Duration(own.Seconds())).WithNote(v.T("The newest of each key"))
	case own == entry.Forever:
		return kit.Text(v.T("For ever"))
	case keepsUnconsumed:
		return kit.Text(v.Duration(cmp.Or(own, kept).Seconds())).WithNote(v.T("Unconsumed ones stay"))
	}
	return kit.Text(v.Duration(cmp.Or(own, kept).Seconds()))
}
