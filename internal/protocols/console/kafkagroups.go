package console

import (
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/history"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// A Kafka fetch names no group. So the pages of such a group show what its commits and assignments tell, and nothing about messages in flight.

func (v *view) kafkaTiles(g *manage.Group, s *sample.Group) ui.Tiles {
	return ui.Tiles{
		v.tile("Lag", history.GroupLag, g.Name, float64(g.Lag), kit.Amount),
		v.tile("Oldest uncommitted", history.GroupLagAge, g.Name, float64(g.LagMillis)/1000, v.Duration),
		v.tile("Commit rate, 1-minute mean", history.GroupOut, g.Name, s.OutRate, kit.Rate),
		v.tile("Members", history.GroupMembers, g.Name, float64(g.Members), kit.Amount),
	}
}

// partitionsCard lists some of a group's queues by their partition numbers.
func (v *view) partitionsCard(g *manage.Group, queues []manage.Progress) ui.Block {
	t := v.Table("Topic", "Partition", "Member", "Offset", "Lag", "Oldest uncommitted", "Lost to retention")
	t.Empty = v.Empty("There are no partitions to show.", "")
	for _, q := range kit.Paged(v.Kit, t, "queues", kit.CardRows, oldestFirst(queues)) {
		t.Add(topicLink(q.Topic), kit.Text(partitionName(&q)).WithNote(queueName(q.Shard, q.Queue)), kit.Mono(q.Client).To(v.clientAt(g.Name, q.Client)),
			offsetLink(&q), kit.Number(q.Lag), v.Age(q.LagMillis), kit.Number(q.Lost))
	}
	t.Summary = strings.TrimSpace(t.Summary + " " + v.LeftOut(g.QueuesOmitted))
	return v.Card("Partitions", t)
}

func partitionName(q *manage.Progress) string {
	if q.Partition == nil {
		return ""
	}
	return kit.Digits(*q.Partition)
}

// kafkaMember is what the coordinator knows of a member, which answers no questions itself.
func (v *view) kafkaMember(p *ui.Page, g *manage.Group, id string) *ui.Page {
	own := slices.DeleteFunc(slices.Clone(g.Queues), func(q manage.Progress) bool { return q.Client != id })
	p.Tabs = nil
	return p.Add(v.partitionsCard(g, own), v.Note("A Kafka consumer does not report its state or its threads, and cannot be given a message directly."))
}

// kafkaLag names the cause of a lag where the server knows one, and otherwise says what the commits show.
func (v *view) kafkaLag(g *manage.Group, s *sample.Group) ui.Block {
	unassigned := slices.IndexFunc(g.Queues, func(q manage.Progress) bool { return q.Client == "" && q.Lag > 0 })
	switch {
	case g.Members == 0 && g.Rate == 0:
		return ui.Notice{
			Tone: ui.Warn, Title: v.T("The group has no members, and no commit has advanced it in the last minute."),
			Text: v.T("Start a consumer. One that assigns partitions itself, as Flink does, is no member and shows only in its commits."),
		}
	case g.Rebalancing:
		return ui.Notice{Tone: ui.Warn, Title: v.T("The group is in a rebalance."), Text: v.T("If that lasts, look for a member that has stopped polling.")}
	case g.Members > 0 && unassigned >= 0:
		q := &g.Queues[unassigned]
		return ui.Notice{
			Tone: ui.Warn, Title: v.T("No member has partition %s of %s.", partitionName(q), names.ShownTopic(q.Topic)),
			Text: v.T("The members assign new partitions when they next refresh their metadata."),
		}
	case v.isSlowed(g):
		return v.slowedNotice()
	case s.OutRate == 0 && g.Rate == 0:
		return ui.Notice{
			Tone: ui.Warn, Title: v.T("No commit has advanced this group in the last minute."),
			Text: v.T("The server sees only the commits of Kafka's consumers, and cannot tell whether they are stuck or commit rarely. Look at their logs."),
		}
	}
	return ui.Notice{
		Tone: ui.Accent, Title: v.T("The commits of this group advance."),
		Text: v.T("The lag includes messages that Kafka's consumers have handled and not committed yet. If it keeps growing, they are too slow."),
	}
}
