package browse

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// AllStates stands for any state of a dead letter.
const AllStates = "all"

// OnlyState is the state that a scan of dead letters is limited to; empty if there is none.
func (q *Scan) OnlyState() letters.State {
	if q.State == AllStates {
		return ""
	}
	return letters.State(q.State)
}

// Check refuses a malformed scan, which only another node can send. q may be nil.
func (q *Scan) Check() error {
	switch {
	case q == nil:
		return invalid("the request has no scan")
	case q.State != "" && !message.IsDLQTopic(q.Topic):
		return invalid("topic %.255s has no dead letters", q.Topic)
	}
	return nil
}

// Read calls visit with each message of a shard that the scan wants, until visit returns false.
// The state is empty unless the scan is for dead letters.
func (q *Scan) Read(
	ctx context.Context, s manage.Shard, meter *memory.Meter, visit func(*message.Record, letters.State) bool,
) (admin.Scanned, error) {
	if err := q.Check(); err != nil {
		return admin.Scanned{}, err
	}
	a, err := q.at(s)
	if err == nil && q.State != "" {
		a.State = q.OnlyState()
		a.Letters, err = s.Admin(s.Caller).Letters().Read(q.Topic[len(message.DLQPrefix):])
	}
	if err != nil {
		return admin.Scanned{}, err
	}
	ended, body := false, bodyFilter{text: []byte(q.Body), field: q.BodyField, meter: meter}
	each := func(r *message.Record) bool {
		if ended = q.End.Kind == manage.AtTime && r.StoreTime >= q.End.At; ended || !q.wants(s, r) || !body.matches(r) {
			return !ended && !body.budgetExhausted()
		}
		var state letters.State
		if q.State != "" {
			state = a.Letters.StateOf(letters.LetterOf(r))
		}
		return visit(r, state) && !body.budgetExhausted()
	}
	var res admin.Scanned
	if q.State != "" && (q.ID != "" || len(q.Letters) > 0) {
		res, err = q.readNamed(ctx, s, a, each)
	} else {
		res, err = s.Admin(s.Caller).Scan(ctx, a, each)
	}
	res.More = res.More && !ended
	return res, err
}

// readNamed is [admin.Admin.Scan] for dead letters that are named by position or ID. It reads no others.
func (q *Scan) readNamed(ctx context.Context, s manage.Shard, a *admin.Scan, visit func(*message.Record) bool) (admin.Scanned, error) {
	res := admin.Scanned{Next: max(a.From, s.Broker.Shard().Applied())}
	if len(a.Letters) == 0 {
		return res, manage.NoTopic(q.Topic)
	}
	positions, err := q.namedPositions(ctx, s)
	if err != nil {
		return res, err
	}
	goOn := true
	for _, pos := range positions {
		if pos < a.From || pos >= min(a.Until, res.Next) {
			continue
		}
		if !goOn {
			res.Next, res.More = pos, true
			break
		}
		res.Examined++
		r, err := s.Record(int64(pos))
		if refusal.Is(err, refusal.NoMessage) || err == nil && string(r.Topic) != q.Topic {
			continue
		}
		if err != nil {
			return res, err
		}
		letter := letters.LetterOf(r)
		stored, err := s.Admin(s.Caller).Letters().Has(a.Letters, letter)
		if err != nil {
			return res, err
		}
		if stored && (a.State == "" || a.State == a.Letters.StateOf(letter)) && a.Filter.MatchProperties(r.Properties) &&
			r.StoreTime >= a.FromTime && r.QueueOffset >= a.FromOffset && r.QueueOffset < a.UntilOffset {
			goOn = visit(r)
		}
	}
	return res, nil
}

// namedPositions returns the positions of the selected letters in a shard, or else of those with the ID, in ascending order.
func (q *Scan) namedPositions(ctx context.Context, s manage.Shard) (positions []message.Position, _ error) {
	for _, ref := range q.Letters {
		if ref.Shard == s.Name {
			positions = append(positions, message.Position(ref.Position))
		}
	}
	if len(q.Letters) > 0 {
		slices.Sort(positions)
		return slices.Compact(positions), nil
	}
	found, err := s.Admin(s.Caller).Query(ctx, &search.Query{Topic: q.Topic, Key: q.ID, Kind: search.UniqueKey, Max: manage.MaxLimit})
	for rest, n := found.Records, 0; err == nil && len(rest) > 0; rest = rest[n:] {
		var r message.Record
		n, err = r.Parse(rest)
		positions = append(positions, r.Position)
	}
	return positions, err
}

// stateOf returns the state of a dead letter, and "" for other messages.
func stateOf(s manage.Shard, r *message.Record) (letters.State, error) {
	if !message.IsDLQTopic(string(r.Topic)) {
		return "", nil
	}
	set, err := s.Admin(s.Caller).Letters().Read(string(r.Topic[len(message.DLQPrefix):]))
	if err != nil {
		return "", err
	}
	if stored, err := s.Admin(s.Caller).Letters().Has(set, letters.LetterOf(r)); !stored {
		return "", err
	}
	return set.StateOf(letters.LetterOf(r)), nil
}
