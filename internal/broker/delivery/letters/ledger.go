package letters

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// The tables. docs/formats/entries.md describes them.
const (
	pageTable     records.Table[*page]    = "dead-letter-states"
	progressTable records.Table[Progress] = "resend-progress" // by group
)

// SpoolGroup is no consumer group. Its dead letters are the spooled messages that their topics have refused, and a resend returns them there.
const SpoolGroup = "METAQ_SPOOL"

// Abandoned is a name that no group can have. Its letters are the abandoned transactions, and a resumed one counts as resent.
const Abandoned = "(abandoned)"

func topicOf(group string) string {
	if group == Abandoned {
		return message.TopicTransactionStale
	}
	return message.DLQTopic(group)
}

// bindingPrefix begins the name under which a binding has dead letters: the copies that their destination has refused, or that it has withheld.
const bindingPrefix = "METAQ_BINDING_"

// BindingGroup returns that name. It is no consumer group.
func BindingGroup(binding string) string { return bindingPrefix + names.StoredGroup(binding) }

// BindingOf is the inverse of BindingGroup.
func BindingOf(group string) (binding string, ok bool) {
	binding, ok = strings.CutPrefix(group, bindingPrefix)
	return names.ShownGroup(binding), ok
}

// ReturnsToTopics reports whether the dead letters under a name were refused by their topics, to which a resend returns them.
func ReturnsToTopics(group string) bool {
	return group == SpoolGroup || strings.HasPrefix(group, bindingPrefix)
}

// tidyPeriod is how often the records of deleted letters are removed.
const tidyPeriod = 10 * time.Minute

// Progress says how far a resend has come in a shard. It is stored in the entry that stores the copies, so a resend can continue at any leader.
type Progress struct {
	Resend   string           `json:"resend"`
	Next     message.Position `json:"next"` // all letters before it are done
	Done     bool             `json:"done,omitempty"`
	Examined int64            `json:"examined,omitempty"`
	Sent     int64            `json:"sent,omitempty"`
	Failed   int64            `json:"failed,omitempty"`
	Problem  string           `json:"problem,omitempty"`
	Routes   []ResendRoute    `json:"routes,omitempty"`
}

// ResendRoute names the retry topic that has got the copies of a topic's dead letters.
type ResendRoute struct {
	Topic string `json:"topic"`
	To    string `json:"to"`
}

// Ledger reads and changes the states of the dead letters in a shard.
type Ledger struct {
	store   *store.Store
	records *records.Store
}

// NewLedger makes the ledger of a store. There must be only one for each.
func NewLedger(st *store.Store, r *records.Store) *Ledger {
	return &Ledger{store: st, records: r}
}

func pageKey(group string, p *page) string {
	return fmt.Sprintf("%s/%d/%016x", group, p.Anchor.Queue, int64(p.From))
}

// Read returns the states of a group's letters. It may read the queue index from the disk.
func (l *Ledger) Read(group string) (Set, error) {
	set, _, err := l.read(group)
	return set, err
}

// FirstNew returns for each queue of a group's dead letters the offset before which none is new, or nil if their states cannot be read.
func (l *Ledger) FirstNew(group string) (first []message.QueueOffset) {
	set, _ := l.Read(group)
	for i := range set {
		first = append(first, set[i].High)
		for from := range set[i].From(0, New) {
			first[i] = from
			break
		}
	}
	return first
}

// read is like Read, and also returns the keys of the pages whose letters are deleted.
func (l *Ledger) read(group string) (set Set, obsolete []string, _ error) {
	rows := pageTable.WithPrefix(l.records, group+"/") // before the windows, which then cover all that the pages know
	for {
		w, ok := l.store.Window(topicOf(group), int32(len(set)))
		if !ok {
			break
		}
		set = append(set, Queue{Window: w})
	}
	for _, row := range rows {
		p := row.Value
		valid, err := l.valid(set, p)
		if err != nil {
			return nil, nil, fmt.Errorf("read the states of the dead letters of group %s: %w", group, err)
		}
		if !valid {
			obsolete = append(obsolete, row.Key)
			continue
		}
		q := &set[p.Anchor.Queue]
		q.extend(p.From)
		q.pages = append(q.pages, p)
	}
	for i := range set {
		set[i].extend(set[i].High)
	}
	return set, obsolete, nil
}

// valid reports whether a page describes letters that are still stored.
func (l *Ledger) valid(set Set, p *page) (bool, error) {
	if p == nil || uint32(p.Anchor.Queue) >= uint32(len(set)) {
		return false, nil
	}
	q := &set[p.Anchor.Queue]
	if p.Anchor.Offset < q.Low || p.until() <= q.Low || p.until() > q.High {
		return false, nil
	}
	if p.verified.Load() == q.Queue {
		return true, nil
	}
	ok, err := l.Has(set, p.Anchor)
	if ok {
		p.verified.Store(q.Queue)
	}
	return ok, err
}

// Has reports whether a letter belongs to a set. The log also keeps the records of deleted topics and of trimmed queues.
func (l *Ledger) Has(set Set, letter Letter) (bool, error) {
	if uint32(letter.Queue) >= uint32(len(set)) {
		return false, nil
	}
	q := &set[letter.Queue]
	if letter.Offset < q.Low || letter.Offset >= q.High {
		return false, nil
	}
	found, err := l.store.RawEntries(q.Queue, letter.Offset, make([]queue.Entry, 1))
	if err != nil {
		return false, err
	}
	lost := len(found) == 0 || found[0].Size == 0 || found[0].Offset != letter.Offset // by damage or compaction, so there is no position to compare
	return lost || found[0].Position == letter.Position, nil
}

// Progress returns how far a resend has come. known is the caller's copy, which counts until the resend has stored its first step.
func (l *Ledger) Progress(group string, known Progress) Progress {
	if row, _ := progressTable.Get(l.records, group); row.Value.Resend == known.Resend && row.Value.Next >= known.Next {
		return row.Value
	}
	return known
}

// Run removes the records of deleted letters until ctx ends. It is a duty of the leader.
func (l *Ledger) Run(ctx context.Context) error {
	for period.Sleep(ctx, period.Until(tidyPeriod)) {
		if err := l.tidy(ctx); err != nil && ctx.Err() == nil {
			l.store.Log.Warn("the states of deleted dead letters are not removed yet; that is tried again", "error", err)
		}
	}
	return nil
}

func (l *Ledger) tidy(ctx context.Context) error {
	groups := map[string]bool{}
	for row := range pageTable.Ascend(l.records, "") {
		group, _, _ := strings.Cut(row.Key, "/")
		groups[group] = true
	}
	for row := range progressTable.Ascend(l.records, "") {
		groups[row.Key] = true
	}
	for group := range groups {
		for more := true; more; {
			var err error
			if more, err = l.tidyGroup(ctx, group); err != nil {
				return err
			}
		}
	}
	return nil
}

// tidyGroup removes as many obsolete records as fit into an entry, and reports whether there are more.
func (l *Ledger) tidyGroup(ctx context.Context, group string) (more bool, err error) {
	const perEntry = 128
	u, err := l.Begin(ctx, group)
	if err != nil {
		return false, err
	}
	defer u.End()
	for _, key := range u.obsolete[:min(len(u.obsolete), perEntry)] {
		u.removed[key] = true
	}
	if _, ok := progressTable.Get(l.records, group); ok && u.Counts().Of("") == 0 {
		u.others = append(u.others, progressTable.Delete(group))
	}
	return len(u.obsolete) > perEntry, u.Commit(ctx, nil)
}
