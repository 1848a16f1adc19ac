package salvage

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Shard is the data that a folder has for one shard after the fork, the point where the new cluster's log diverges.
type Shard struct {
	Name     string    `json:"name"`               // or takeover.LogName
	Until    time.Time `json:"until,omitzero"`     // when the last entry was written
	Messages int64     `json:"messages"`           // that are not salvaged yet
	Salvaged int64     `json:"salvaged"`           // of this folder's messages, earlier
	Gaps     []string  `json:"gaps,omitempty"`     // entries that the folder lacks
	Branches []string  `json:"branches,omitempty"` // XIDs that are undecided in the folder, and are prepared again
	Commands int64     `json:"commands,omitempty"` // of XA branches and spools, that are not salvaged yet

	// The following is only listed.
	Decisions []Decision `json:"decisions,omitempty"` // on half messages and timers from before the fork, which are open again
	Groups    []string   `json:"groups,omitempty"`    // whose offsets or acknowledgements are missing
	Changes   int        `json:"changes,omitempty"`   // of topics, groups and settings
	Imported  int64      `json:"imported,omitempty"`  // copies of messages that the source of an import still serves
	Undecided int64      `json:"undecided,omitempty"` // messages of Kafka transactions that have no end in the folder

	folder       *Folder
	fork         takeover.Fork
	done         takeover.Salvaged
	start        message.Position          // of a walk
	first        message.Position          // of the first entry behind the fork
	ended        map[message.Position]bool // half and delayed messages behind the fork: true if committed, false if rolled back or recalled
	topics       map[string]entry.Topic    // that were created or changed behind the fork
	needed       map[string]bool           // the topics of Messages
	decided      map[string]bool           // XIDs that are ended behind the fork
	switched     bool                      // an import's copy has ended behind the fork, so its source may be gone
	transactions transactions
}

// Decision is the outcome of a transaction or a timer in the former cluster.
type Decision struct {
	Position int64     `json:"position"` // of the half or delayed message, in both clusters
	Outcome  string    `json:"outcome"`
	Time     time.Time `json:"time"`
}

// plan reads a shard's log twice: a message's fate lies behind it.
func (f *Folder) plan(name string, fork takeover.Fork, done takeover.Salvaged) (s *Shard, err error) {
	s = &Shard{
		Name: name, folder: f, fork: fork, done: done,
		ended: map[message.Position]bool{}, topics: map[string]entry.Topic{}, needed: map[string]bool{}, decided: map[string]bool{},
		transactions: newTransactions(),
	}
	if s.start, err = f.start(fork); err != nil {
		return nil, err
	}
	groups := map[string]bool{}
	err = f.behind(fork, s.start, func(c *content, previous uint64) error {
		if s.Until.IsZero() {
			s.first = c.Position
		}
		s.Until = time.UnixMilli(c.Time).UTC()
		s.recordGap(entryOf(c.Header), previous)
		if c.isImported() {
			s.Imported += int64(len(c.messages))
		}
		for _, command := range c.commands {
			s.recordCommand(command, groups)
			s.transactions.record(command)
		}
		return nil
	})
	s.Groups, s.Undecided = slices.Sorted(maps.Keys(groups)), s.transactions.undecided()
	if err != nil || s.Until.IsZero() {
		return s, err
	}
	if s.switched {
		s.Imported = 0
	}
	return s, s.each(s.count)
}

func (s *Shard) count(m *salvaging.Message) error {
	switch prepare, prepares := m.Command.(*entry.PrepareBranch); {
	case !m.After(s.done) && m.HasRecord():
		s.Salvaged++
	case !m.After(s.done):
	case m.HasRecord():
		topic, _ := m.Destination()
		s.needed[topic] = true
		s.Messages++
	case prepares:
		s.Branches, s.Commands = append(s.Branches, prepare.XID), s.Commands+1
		for _, b := range prepare.Messages {
			var r message.Record
			if _, err := r.Parse(b); err != nil {
				return fmt.Errorf("read a message of XA branch %s: %w", prepare.XID, err)
			}
			s.needed[string(r.Topic)] = true
		}
	default:
		s.Commands++
	}
	return nil
}

// recordGap records the entries before e that neither the folder nor the new cluster has.
func (s *Shard) recordGap(e takeover.Entry, previous uint64) {
	has := s.fork.Entry
	if s.done.Compare(has) > 0 {
		has = s.done.Entry
	}
	if previous == 0 || e.Term == has.Term {
		previous = max(previous, has.Index)
	}
	if e.Compare(has) > 0 && e.Index > previous+1 {
		s.Gaps = append(s.Gaps, fmt.Sprintf("%d to %d", previous+1, e.Index-1))
	}
}

func (s *Shard) recordCommand(command entry.Command, groups map[string]bool) {
	switch c := command.(type) {
	case *entry.EndTransaction:
		if c.Decision == entry.Commit || c.Decision == entry.Rollback {
			s.end(c.Half, c.Decision == entry.Commit, c.Decision.String())
		}
	case *entry.TimerDone:
		if c.Outcome == entry.Recalled {
			s.end(c.Parked, false, c.Outcome.String())
		}
	case *entry.CommitOffsets:
		groups[c.Group] = true
	case *entry.ResetOffsets:
		groups[c.Group] = true
	case *entry.AckPops:
		groups[c.Group] = true
	case *entry.PutTopic:
		s.topics[c.Topic.Name] = c.Topic
		s.Changes++
	case *entry.DeleteTopic, *entry.PutGroup, *entry.DeleteGroup, *entry.PutOverride, *entry.DeleteOverride, *entry.PopMode:
		s.Changes++
	case *entry.EndBranch:
		s.decided[c.XID] = true
	case *entry.PutRecord:
		s.switched = s.switched || importing.Seals(c)
	}
}

func (s *Shard) end(at message.Position, committed bool, outcome string) {
	if at >= s.first {
		s.ended[at] = committed
	} else {
		s.Decisions = append(s.Decisions, Decision{int64(at), outcome, s.Until})
	}
}

// each calls fn with the messages and commands to salvage, in order, also with those that are salvaged already. A message is valid until fn returns.
func (s *Shard) each(fn func(*salvaging.Message) error) error {
	return s.folder.behind(s.fork, s.start, func(c *content, _ uint64) error {
		if c.isImported() && !s.switched {
			return nil
		}
		var owner entry.Command // of the messages
		commands, uncommitted := c.carried(), s.transactions.uncommitted(c)
		if c.Flags&commitlog.FlagExclusive != 0 && len(commands) == 1 && len(c.messages) > 0 {
			owner = commands[0]
		}
		for i := range c.messages {
			m := &c.messages[i]
			committed, ended := s.ended[m.Record.Position]
			m.Committed = committed
			if ended && !committed || c.derives(m) || s.repeats(m) || uncommitted.has(&m.Record) {
				continue
			}
			m.Command, m.Following = owner, len(c.messages)-1-i
			if err := fn(m); err != nil {
				return err
			}
		}
		for i, command := range commands {
			if !s.isSentAlone(command, owner != nil) {
				continue
			}
			if err := fn(&salvaging.Message{Entry: entryOf(c.Header), Number: len(c.messages) + i, Command: command}); err != nil {
				return err
			}
		}
		return nil
	})
}

// isSentAlone reports whether the cluster needs a command behind the messages of its entry.
func (s *Shard) isSentAlone(command entry.Command, ownsMessages bool) bool {
	switch c := command.(type) {
	case *entry.PrepareBranch:
		return !s.decided[c.XID] && len(c.Messages) > 0
	case *entry.EndBranch:
		return !ownsMessages
	}
	return true
}

// repeats says that a message is the retry or the dead letter of one behind the fork, which its group gets anew.
func (s *Shard) repeats(m *salvaging.Message) bool {
	topic, _ := m.Destination()
	_, origin, err := message.ParseOffsetID(m.Property(message.PropertyOriginMessageID))
	return (message.IsRetryTopic(topic) || message.IsDLQTopic(topic)) && err == nil && origin >= s.first && origin < m.Record.Position
}

// Item is a message to salvage.
type Item struct {
	Shard  string    `json:"shard"`
	Topic  string    `json:"topic"`
	Queue  int32     `json:"queue"`
	ID     string    `json:"id"`
	Keys   string    `json:"keys,omitempty"`
	Kind   string    `json:"kind"` // message, delayed, committed, or half
	Stored time.Time `json:"stored"`
}

func (s *Shard) item(m *salvaging.Message) Item {
	item := Item{Shard: s.Name, ID: m.Property(message.PropertyUniqueKey), Keys: m.Property(message.PropertyKeys), Stored: time.UnixMilli(m.Record.StoreTime).UTC()}
	switch item.Topic, item.Queue = m.Destination(); {
	case m.Committed:
		item.Kind = "committed"
	case m.IsHalf():
		item.Kind = "half"
	case m.IsDelayed():
		item.Kind = "delayed"
	default:
		item.Kind = "message"
	}
	return item
}
