package trace

import (
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/message"
)

// Kinds of messages in traces.
const (
	Normal = iota
	Half
	_
	Delayed
	Ordered
)

// Outcomes of a consumption in traces.
const (
	Done      = 0
	Exception = 2
	Failed    = 4
)

// region is what RocketMQ's clients call a region that nobody has named.
const region = "DefaultRegion"

// millis formats a duration as a field.
func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// stamp formats a time as a field.
func stamp(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

// Message is what the records of a producer say of a message.
type Message struct {
	Group, Topic, ID, Tag string
	Keys                  []string
	Host                  string // of the broker
	Kind                  int
}

// Sent adds the record of a send that has ended now.
func (b *Batcher) Sent(m Message, size int, start time.Time, offsetID string, stored bool) {
	b.add(append([]string{m.ID}, m.Keys...), "Pub", stamp(start), region, m.Group, m.Topic, m.ID, m.Tag, strings.Join(m.Keys, " "), m.Host,
		strconv.Itoa(size), millis(time.Since(start)), strconv.Itoa(m.Kind), offsetID, strconv.FormatBool(stored))
}

// Ended adds the record of a transaction's decision.
func (b *Batcher) Ended(m Message, committed bool) {
	state := "ROLLBACK_MESSAGE"
	if committed {
		state = "COMMIT_MESSAGE"
	}
	b.add(append([]string{m.ID}, m.Keys...), "EndTransaction", stamp(time.Now()), region, m.Group, m.Topic, m.ID, m.Tag,
		strings.Join(m.Keys, " "), m.Host, strconv.Itoa(m.Kind), m.ID, state, "false")
}

// Handling is a call of a handler.
type Handling struct {
	group, id, keys, request string
	start                    time.Time
}

// Begin adds the record of a handler that gets a message now. The message's keys are separated by blanks.
func (b *Batcher) Begin(group, id, keys string, retries int) Handling {
	h := Handling{group, id, keys, message.NewUniqueKey(), time.Now()}
	b.add(append([]string{id}, strings.Fields(keys)...), "SubBefore", stamp(h.start), region, group, h.request, id, strconv.Itoa(retries), keys)
	return h
}

// Handled adds the record of a handler that has returned now.
func (b *Batcher) Handled(h Handling, outcome int) {
	b.add(append([]string{h.id}, strings.Fields(h.keys)...), "SubAfter", h.request, h.id, millis(time.Since(h.start)), strconv.FormatBool(outcome == Done),
		h.keys, strconv.Itoa(outcome), stamp(time.Now()), h.group)
}
