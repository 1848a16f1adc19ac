package conformance

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/entry"
)

func (s suite) TestAGroupStartsAtTheBeginningOfAddedQueues(t *testing.T) {
	r, c := s.start(t, options{queues: 1})
	c.mustSend("T", 0, "old", "")
	c.commit("G", "T", 0, 1)
	r.makeTopic("T", 3)
	c.mustSend("T", 2, "new", "")
	c.commit("Late", "T", 0, 1)
	r.restart()
	offsets := func(group string) (items []entry.QueueAt) {
		for _, b := range r.admin().Backlog(group, "T") {
			items = append(items, entry.QueueAt{Queue: b.Queue, Offset: b.Offset})
		}
		return items
	}
	require.Equal(t, []entry.QueueAt{{Queue: 0, Offset: 1}, {Queue: 1}, {Queue: 2}}, offsets("G"))
	require.Equal(t, []entry.QueueAt{{Queue: 0, Offset: 1}, {Queue: 1, Offset: -1}, {Queue: 2, Offset: -1}}, offsets("Late"), "it began after they were added")
}

func (s suite) TestAPopGivesItsGroupAnOffsetInEmptyQueues(t *testing.T) {
	r, c := s.start(t, options{queues: 2})
	c.mustSend("T", 0, "x", "")
	require.Len(t, c.pop("G", "T"), 1)
	eventually(t, func() bool { return r.admin().Backlog("G", "T")[1].Offset == 0 }, "an offset in the empty queue")
}
