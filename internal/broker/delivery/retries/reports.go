package retries

import (
	"container/list"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// The reports of failed attempts wait in the leader's memory until their messages are copied. Losing one loses no message: the next attempt
// comes after the usual pause, and has the error of an earlier attempt.

const (
	maxReports  = 8192 // of a shard
	maxReportID = 255  // bytes

	// pendingTime is how long a report waits for its message to be given back.
	pendingTime = time.Minute
	// usualPause is the longest pause between attempts that a client chooses by default.
	usualPause = 2 * time.Hour
)

type report struct {
	failure.Report
	id           string
	pendingUntil int64 // ms; 0: its message has been given back
	until        int64 // ms
}

type groupReports struct {
	byID  map[string]*list.Element
	order list.List // of *report, the oldest first
}

type reports struct {
	mu     sync.Mutex
	groups map[string]*groupReports
	count  int
}

func (t *reports) put(group string, r *report, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[group]; g != nil && g.byID[r.id] != nil {
		t.remove(group, g.byID[r.id])
	}
	for g := t.groups[group]; g != nil && g.order.Len() > 0 && reportOf(g.order.Front()).until <= now; {
		t.remove(group, g.order.Front())
	}
	if t.count >= maxReports {
		t.evict()
	}
	if t.groups == nil {
		t.groups = map[string]*groupReports{}
	}
	g := t.groups[group]
	if g == nil {
		g = &groupReports{byID: map[string]*list.Element{}}
		t.groups[group] = g
	}
	g.byID[r.id] = g.order.PushBack(r)
	t.count++
}

func reportOf(e *list.Element) *report { return e.Value.(*report) } //nolint:forcetypeassert // nothing else is in the list

// evict drops the oldest report of the group that has the most, so that a failing group does not displace the reports of others.
func (t *reports) evict() {
	largest, most := "", 0
	for name, g := range t.groups {
		if g.order.Len() > most {
			largest, most = name, g.order.Len()
		}
	}
	t.remove(largest, t.groups[largest].order.Front())
}

func (t *reports) remove(group string, e *list.Element) {
	g := t.groups[group]
	delete(g.byID, reportOf(e).id)
	g.order.Remove(e)
	t.count--
	if g.order.Len() == 0 {
		delete(t.groups, group)
	}
}

// use calls f with the report of a message, if there is one.
func (t *reports) use(group, id string, f func(*report)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[group]; g != nil && g.byID[id] != nil {
		f(reportOf(g.byID[id]))
	}
}

// IsReport reports whether a send is the report of a failure, and of which group.
func IsReport(topic, props []byte) (group string, ok bool) {
	if group, ok = message.GroupOfRetryTopic(string(topic)); ok {
		_, ok = message.Property(props, failure.PropertyID)
	}
	return group, ok
}

// Report keeps a consumer's failure report for a message that the consumer is about to give back. The properties are those of a send for
// which [IsReport] is true.
func (s *Service) Report(group string, props []byte) error {
	id, _ := message.Property(props, failure.PropertyID)
	if len(id) > maxReportID {
		return refusal.New(refusal.MessageIllegal, "the property %s has %d bytes, the limit is %d", failure.PropertyID, len(id), maxReportID)
	}
	text, _ := message.Property(props, message.PropertyError)
	r := failure.Report{Error: string(text)}
	if after, ok := message.Property(props, failure.PropertyAfter); ok {
		var err error
		if r.After, err = strconv.ParseInt(string(after), 10, 64); err != nil {
			return refusal.New(refusal.MessageIllegal, "the property %s is %.40q: it is a number of milliseconds", failure.PropertyAfter, after)
		}
	}
	if limit := s.store.Config().MaxTimer.Milliseconds(); r.After > limit {
		return refusal.New(refusal.MessageIllegal, "the retry is asked for in %d ms, the limit is %d (max-delay)", r.After, limit)
	}
	s.keep(group, string(id), r, s.store.Now()+pendingTime.Milliseconds())
	return nil
}

// Remember keeps the error of a message whose lease is to end later.
func (s *Service) Remember(group string, rec *message.Record, r failure.Report) {
	if id := uniqueKey(rec); r.Error != "" && len(id) <= maxReportID {
		s.keep(group, id, r, 0)
	}
}

func (s *Service) keep(group, id string, r failure.Report, pendingUntil int64) {
	now := s.store.Now()
	r.Error = string([]byte(failure.Clean(r.Error))) // a copy, so that a long text is freed
	pause := min(max(r.After, usualPause.Milliseconds()), math.MaxInt64/2)
	s.reports.put(group, &report{Report: r, id: id, pendingUntil: pendingUntil, until: now + pause + pendingTime.Milliseconds()}, now)
}

// Pending returns the report that waits for a message to be given back, once.
func (s *Service) Pending(group, id string) (pending failure.Report) {
	s.reports.use(group, id, func(r *report) {
		if s.store.Now() < r.pendingUntil {
			pending, r.pendingUntil = r.Report, 0
		}
	})
	return pending
}

// Annotate adds the last reported error of a message to its properties.
func (s *Service) Annotate(group string, rec *message.Record) {
	s.reports.use(group, uniqueKey(rec), func(r *report) {
		if s.store.Now() < r.until {
			rec.Properties = failure.Annotate(rec.Properties, r.Error)
		}
	})
}

func uniqueKey(rec *message.Record) string {
	key, _ := message.Property(rec.Properties, message.PropertyUniqueKey)
	return string(key)
}
