package sample

import (
	"cmp"
	"slices"
	"time"
)

// Binding is the progress of a binding. Only one whose source is a topic can have a lag.
type Binding struct {
	Name   string
	Owner  string // its creator, or the owner of the service that has created it
	Copies int64  // that were made through it, since the processes began
	Rate   float64

	Lag          int64 // messages of its source that it has not looked at, or whose copies wait
	LagAge       time.Duration
	RetentionUse float64 // how near the oldest of those is to its deletion, from 0 to 1
	Lost         int64   // messages that were deleted before
	LostAt       int64   // ms, when the last of those was noticed
	Starting     bool    // it does not know its offsets in all queues yet
	Problem      string  // why copies wait
	Paused       bool    // the problem is a binding that somebody has paused

	DeadLetters int64 // stored, and neither sent again nor dismissed
}

func (b Binding) name() string { return b.Name }

// Add adds the figures of another queue, shard or node.
func (b *Binding) Add(o *Binding) {
	b.Copies += o.Copies
	b.Rate += o.Rate
	b.Lag += o.Lag
	b.Lost += o.Lost
	b.DeadLetters += o.DeadLetters
	b.LagAge, b.RetentionUse, b.LostAt = max(b.LagAge, o.LagAge), max(b.RetentionUse, o.RetentionUse), max(b.LostAt, o.LostAt)
	b.Name, b.Owner, b.Starting = cmp.Or(b.Name, o.Name), cmp.Or(b.Owner, o.Owner), b.Starting || o.Starting
	if o.Problem != "" && (b.Problem == "" || b.Paused) {
		b.Problem, b.Paused = o.Problem, o.Paused
	}
}

// SumBindings sorts a list, and adds up its elements of the same name.
func SumBindings(list []Binding) (sums []Binding) {
	slices.SortStableFunc(list, func(a, b Binding) int { return cmp.Compare(a.Name, b.Name) })
	for i := range list {
		if n := len(sums); n > 0 && sums[n-1].Name == list[i].Name {
			sums[n-1].Add(&list[i])
		} else {
			sums = append(sums, list[i])
		}
	}
	return sums
}

// Binding returns the figures of a binding, which are zero if there are none, or s is nil.
func (s *Sample) Binding(name string) Binding {
	if s != nil {
		if b := find(s.Bindings, name); b != nil {
			return *b
		}
	}
	return Binding{Name: name}
}
