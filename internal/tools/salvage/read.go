package salvage

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// content is an entry behind the fork.
type content struct {
	commitlog.Header
	messages []salvaging.Message
	commands []entry.Command
}

func entryOf(h commitlog.Header) takeover.Entry { return takeover.Entry{Term: h.Term, Index: h.Index} }

// start is where a walk finds all entries behind a fork. A later leader of the former cluster may have replaced the fork's entry.
func (f *Folder) start(fork takeover.Fork) (message.Position, error) {
	at, err := f.firstFrom(fork.Shard, message.Position(fork.Start))
	if entryOf(at.Header) != fork.Entry {
		return 0, err
	}
	return at.Position, err
}

// beganBehind says whether the former cluster has begun the folder's log of a shard behind the fork: it has added the shard again, or has lost it.
func (f *Folder) beganBehind(fork takeover.Fork) (began bool, err error) {
	if f.Shards[fork.Shard].Epoch <= fork.Epoch {
		return false, nil
	}
	// A recovery raises the epoch too, and older releases have recorded no epoch in the fork.
	first, err := f.firstFrom(fork.Shard, 0)
	other := f.Shards[fork.Shard].Fork > fork.Recovery || first.Index == 1 && fork.Index > 0
	if err != nil || !other || !time.UnixMilli(first.Time).After(fork.Written) {
		return false, err
	}
	// The times mislead if the clock was set back, so a log with the fork's entry counts as the same log.
	at, err := f.firstFrom(fork.Shard, message.Position(fork.Start))
	return entryOf(at.Header) != fork.Entry || at.Time != fork.Written.UnixMilli(), err
}

// firstFrom returns the first frame from a position on, without its payload. It is zero if there is no frame.
func (f *Folder) firstFrom(shard string, from message.Position) (first commitlog.Frame, err error) {
	found := errors.New("found")
	err = f.Walk(shard, from, func(frame commitlog.Frame) error {
		first.Header, first.Position = frame.Header, frame.Position
		return found
	})
	if errors.Is(err, found) {
		err = nil
	}
	return first, err
}

// behind calls fn with each entry behind a fork, and with the index of the entry before it in the folder; 0 if there is none.
func (f *Folder) behind(fork takeover.Fork, from message.Position, fn func(c *content, previous uint64) error) error {
	var last uint64
	return f.Walk(fork.Shard, from, func(frame commitlog.Frame) error {
		previous := last
		last = frame.Index
		if entryOf(frame.Header).Compare(fork.Entry) <= 0 {
			return nil
		}
		c, err := parse(frame)
		if err != nil {
			return fmt.Errorf("entry %d of shard %s cannot be read; salvage the folder of another node: %w", frame.Index, fork.Shard, err)
		}
		return fn(c, previous)
	})
}

func parse(frame commitlog.Frame) (*content, error) {
	c, records := &content{Header: frame.Header}, packed.NewReader(frame.Payload)
	if frame.Kind != commitlog.KindMessages {
		return c, nil
	}
	c.messages = make([]salvaging.Message, frame.Count)
	for i := range c.messages {
		m := &c.messages[i]
		if err := records.Parse(&m.Record); err != nil {
			return nil, err
		}
		m.Entry, m.Number = entryOf(frame.Header), i
	}
	commands := entry.NewReader(records.Rest())
	for raw, ok := commands.Next(); ok; raw, ok = commands.Next() {
		command, err := raw.Parse()
		if err != nil {
			return nil, err
		}
		c.commands = append(c.commands, command)
	}
	return c, commands.Err()
}

// carried returns the commands that go to the cluster: see [salvaging.Message].
func (c *content) carried() (commands []entry.Command) {
	for _, command := range c.commands {
		switch command := command.(type) {
		case *entry.PrepareBranch, *entry.EndBranch:
			commands = append(commands, command)
		case *entry.PutRecord:
			if _, ok := spooled.RecordOf(command); ok {
				commands = append(commands, command)
			}
		}
	}
	return commands
}

// isImported reports whether an import has copied the entry's messages.
func (c *content) isImported() bool {
	return slices.ContainsFunc(c.commands, func(command entry.Command) bool { return command.Kind() == entry.KindBackdate })
}

// derives says whether the broker has made a message of this entry from an earlier one: by a timer, a decision or the end of a pop's lease.
func (c *content) derives(m *salvaging.Message) bool {
	topic, _ := m.Destination()
	if topic == message.TopicUndelivered || topic == message.TopicTransactionStale {
		return true
	}
	for _, command := range c.commands {
		switch command := command.(type) {
		case *entry.TimerDone:
			if command.Outcome == entry.Delivered && !m.IsDelayed() && !m.IsHalf() && m.Property(message.PropertyRealTopic) != "" {
				return true
			}
		case *entry.EndTransaction:
			if command.Decision == entry.Commit && m.Record.PreparedOffset == int64(command.Half) {
				return true
			}
		case *entry.ReturnPops:
			if message.IsRetryTopic(topic) && m.Property(message.PropertyFirstPopTime) != "" {
				return true
			}
		}
	}
	return false
}
