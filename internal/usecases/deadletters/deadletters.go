package deadletters

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// DeadLetterCount is how many dead letters a group has.
type DeadLetterCount struct {
	Group     string    `json:"group"`
	Count     int64     `json:"count" doc:"New ones."`
	Resent    int64     `json:"resent"`
	Dismissed int64     `json:"dismissed"`
	Newest    time.Time `json:"newest,omitzero" doc:"Of the new ones."`
}

// DeadLetterGroupQuery selects groups with dead letters.
type DeadLetterGroupQuery struct {
	manage.NameQuery
	State string `query:"state" enum:"new,resent,dismissed,all" doc:"Groups that have dead letters in this state; new unless given."`
}

// stateOrNew checks the state in a request.
func stateOrNew(state string) (string, error) {
	switch letters.State(state) {
	case "", letters.New, letters.Resent, letters.Dismissed, browse.AllStates:
		return cmp.Or(state, string(letters.New)), nil
	}
	return "", invalid("state is %.20q: it is new, resent, dismissed or all", state)
}

// inState is the input of deadGroupsOp.
type inState struct{ State letters.State }

var deadGroupsOp = manage.DefineRead("dead-letter-groups", func(_ context.Context, s manage.Shard, in inState) (groups []string, _ error) {
	for _, topic := range s.Admin(s.Caller).TopicNames() {
		group, ok := strings.CutPrefix(topic, message.DLQPrefix)
		if !ok {
			continue
		}
		set, err := s.Admin(s.Caller).Letters().Read(group)
		if err != nil {
			return nil, err
		}
		if set.Counts().Of(in.State) > 0 {
			groups = append(groups, group)
		}
	}
	return groups, nil
})

// deadCounts is the dead letters of some groups in a shard, whose log ended at End.
type deadCounts struct {
	Shard         string
	End           int64
	Count, Newest []int64 // Count includes all states
	States        []letters.Counts
}

var deadCountsOp = manage.DefineRead("dead-letter-counts", func(_ context.Context, s manage.Shard, groups []string) (deadCounts, error) {
	d := deadCounts{Shard: s.Name, End: int64(s.Broker.Shard().Applied())}
	for _, group := range groups {
		set, err := s.Admin(s.Caller).Letters().Read(group)
		if err != nil {
			return d, err
		}
		counts, newest := set.Counts(), int64(0)
		for id := range set {
			if last, ok := set[id].Last(letters.New); ok {
				newest = max(newest, s.Admin(s.Caller).StoredAt(message.DLQTopic(group), int32(id), last))
			}
		}
		d.Count, d.Newest, d.States = append(d.Count, counts.Of(browse.AllStates)), append(d.Newest, newest), append(d.States, counts)
	}
	return d, nil
})

// DeadLetterGroups lists the groups that have dead letters, by name.
func (m *Service) DeadLetterGroups(
	ctx context.Context, c *broker.Caller, q DeadLetterGroupQuery,
) (page manage.Page[DeadLetterCount], _ error) {
	state, err := stateOrNew(q.State)
	if err := cmp.Or(m.manage.Admit(c, admission.View, admission.Group.Any()), err); err != nil {
		return page, err
	}
	groups, _, err := deadGroupsOp.All(ctx, m.manage, c, inState{letters.State(state)})
	if err != nil {
		return page, err
	}
	q.System = true
	names := q.Select(manage.Distinct(slices.Concat(groups...)), nil)
	page = manage.ConvertPage(names, func(name string) DeadLetterCount { return DeadLetterCount{Group: name} })
	var parts []deadCounts
	parts, page.Missing, err = deadCountsOp.All(ctx, m.manage, c, names.Items)
	for _, p := range parts {
		for i := range page.Items {
			d, n := &page.Items[i], p.States[i]
			d.Count, d.Resent, d.Dismissed = d.Count+n.New, d.Resent+n.Resent, d.Dismissed+n.Dismissed
			d.Newest = manage.TimeFromMillis(max(d.Newest.UnixMilli(), p.Newest[i]))
		}
	}
	return page, err
}

// Reasons summarizes why a group's latest new dead letters failed.
type Reasons struct {
	Reasons   []ReasonCount `json:"reasons" doc:"The most frequent first."`
	Examined  int64         `json:"examined" doc:"Up to 4,096 in each shard."`
	Total     int64         `json:"total" doc:"New ones."`
	Resent    int64         `json:"resent"`
	Dismissed int64         `json:"dismissed"`
	AsOf      string        `json:"as_of" doc:"Limits a later request to the dead letters that this one has seen."`
	Missing   []string      `json:"missing,omitempty" doc:"Shards that did not answer."`
}

// ReasonCount is the number of a topic's messages that became dead letters for one reason.
type ReasonCount struct {
	Reason    string `json:"reason"`
	Topic     string `json:"topic"`
	ErrorKind string `json:"error_kind,omitempty" doc:"The class of the consumer's error, or the start of its text."`
	Count     int64  `json:"count"`
}

func (r *Reasons) add(n ReasonCount) {
	r.Examined += n.Count
	if i := slices.IndexFunc(r.Reasons, func(o ReasonCount) bool {
		return o.Reason == n.Reason && o.Topic == n.Topic && o.ErrorKind == n.ErrorKind
	}); i >= 0 {
		r.Reasons[i].Count += n.Count
		return
	}
	r.Reasons = append(r.Reasons, n)
}

var reasonsOp = manage.DefineRead("dead-letter-reasons", func(ctx context.Context, s manage.Shard, topic string) (Reasons, error) {
	end := manage.Cursor{s.Name: {int64(s.Broker.Shard().Applied())}}
	set, err := s.Admin(s.Caller).Letters().Read(strings.TrimPrefix(topic, message.DLQPrefix))
	if err != nil {
		return Reasons{}, err
	}
	counts := set.Counts()
	found := Reasons{Total: counts.New, Resent: counts.Resent, Dismissed: counts.Dismissed, AsOf: end.String()}
	scan := admin.Scan{Topic: topic, Backward: true, UntilOffset: math.MaxInt64, State: letters.New, Letters: set, Max: browse.MaxExamined}
	_, err = s.Admin(s.Caller).Scan(ctx, &scan, func(r *message.Record) bool {
		found.add(ReasonCount{manage.Property(r, message.PropertyDLQReason), manage.Property(r, message.PropertyRetryTopic),
			manage.Property(r, message.PropertyErrorKind), 1})
		return len(found.Reasons) < manage.MaxLimit
	})
	return found, err
})

// DeadLetterReasons counts a group's new dead letters by reason, topic and kind of error.
func (m *Service) DeadLetterReasons(ctx context.Context, c *broker.Caller, group string) (Reasons, error) {
	if err := m.manage.Admit(c, admission.View, admission.Group.Named(group)); err != nil {
		return Reasons{}, err
	}
	parts, missing, err := reasonsOp.All(ctx, m.manage, c, message.DLQTopic(group))
	all, ends := Reasons{Reasons: []ReasonCount{}, Missing: missing}, manage.Cursor{}
	for _, p := range parts {
		all.Total, all.Resent, all.Dismissed = all.Total+p.Total, all.Resent+p.Resent, all.Dismissed+p.Dismissed
		end, _ := manage.ParseCursor(p.AsOf) // the shard has made it
		maps.Copy(ends, end)
		for _, n := range p.Reasons {
			all.add(n)
		}
	}
	all.AsOf = m.asOfText(ends, "")
	slices.SortStableFunc(all.Reasons, func(a, b ReasonCount) int { return cmp.Compare(b.Count, a.Count) })
	return all, m.ignoreMissingTopic(group, err)
}

// ignoreMissingTopic returns err, unless it only says that the group has no dead letter topic.
func (m *Service) ignoreMissingTopic(group string, err error) error {
	if !refusal.Is(err, refusal.TopicNotFound) {
		return err
	}
	if _, ok := m.catalog.Group(group); !ok && !letters.ReturnsToTopics(group) {
		return manage.NoGroup(group)
	}
	return nil
}

// DeadLetter is a message that a group has given up.
type DeadLetter struct {
	browse.Message
	Reason      string `json:"reason"`
	OriginTopic string `json:"origin_topic"`
	Client      string `json:"client,omitempty" doc:"Who had it last."`
	Error       string `json:"error,omitempty" doc:"The last one that a consumer has reported; only its kind if the body is hidden."`
}

// deadLetters describes what a scan has found. A letter without a state counts as new.
func deadLetters(q *browse.Scan, found []browse.Message) []DeadLetter {
	list := make([]DeadLetter, 0, len(found))
	for _, m := range found {
		if m.State = cmp.Or(m.State, letters.New); q.OnlyState() == "" || q.OnlyState() == m.State {
			p := m.Properties
			list = append(list, DeadLetter{
				m, p[message.PropertyDLQReason], p[message.PropertyRetryTopic], p[message.PropertyDLQClient],
				cmp.Or(p[message.PropertyError], p[message.PropertyErrorKind]),
			})
		}
	}
	return list
}

// DeadLetterFilter chooses dead letters.
type DeadLetterFilter struct {
	State     string `json:"state,omitempty" query:"state" enum:"new,resent,dismissed,all" doc:"New unless given."`
	AsOf      string `json:"as_of,omitempty" query:"as_of" maxLength:"8000" example:"e30" doc:"From an earlier answer: leaves out the dead letters that have come since, and counts ages from then."`
	Reason    string `json:"reason,omitempty" query:"reason" maxLength:"255"`
	Topic     string `json:"topic,omitempty" query:"topic" maxLength:"255" doc:"From which they came."`
	ErrorKind string `json:"error_kind,omitempty" query:"error_kind" maxLength:"255" cbor:",omitempty"`
	ID        string `json:"id,omitempty" query:"id" maxLength:"255"`
	Key       string `json:"key,omitempty" query:"key" maxLength:"1000"`
	Tag       string `json:"tag,omitempty" query:"tag" maxLength:"1000"`
	From      string `json:"from,omitempty" query:"from" maxLength:"64" example:"2h" doc:"When they died: an RFC 3339 time, or an age."`
	Until     string `json:"until,omitempty" query:"until" maxLength:"64" example:"latest"`
}

// DeadLetterSelection chooses dead letters to change.
type DeadLetterSelection struct {
	DeadLetterFilter
	Letters []manage.Ref `json:"letters,omitempty" minItems:"1" maxItems:"1000" doc:"Only these, as far as they match the rest."`
}

// DeadLetterQuery selects dead letters.
type DeadLetterQuery struct {
	manage.Paging
	DeadLetterFilter
	BodyLimit int `query:"body_limit" minimum:"0" doc:"Cut bodies at so many bytes."`
}

func (m *Service) deadScan(c *broker.Caller, group string, q DeadLetterQuery) (*browse.Scan, error) {
	asOf, asked, badAsOf := parseAsOf(q.AsOf)
	if !asked.IsZero() {
		q.From, q.Until = manage.ResolveAge(q.From, asked), manage.ResolveAge(q.Until, asked)
	}
	s, err := m.browse.ParseScan(message.DLQTopic(group), browse.MessageQuery{
		Paging: q.Paging, ID: q.ID, Key: q.Key, Tag: q.Tag, From: cmp.Or(q.From, manage.Earliest), Until: q.Until, BodyLimit: q.BodyLimit,
	})
	s.Equal = map[string]string{message.PropertyDLQReason: q.Reason, message.PropertyRetryTopic: m.manage.StoredTopic(q.Topic),
		message.PropertyErrorKind: q.ErrorKind}
	var errs [2]error
	s.State, errs[0] = stateOrNew(q.State)
	s.Before, errs[1] = asOf, badAsOf
	return s, cmp.Or(m.browse.AdmitScan(c, s), err, errs[0], errs[1], checkReason(q.Reason))
}

// timeKey has the time of an answer in its field as_of. No shard has this name.
const timeKey = ""

// asOfText returns the field as_of for the ends of the shards' letters. earlier is that field of the request.
func (m *Service) asOfText(ends manage.Cursor, earlier string) string {
	all := manage.Cursor{timeKey: {m.catalog.Admin(nil).Now()}}
	if _, asked, _ := parseAsOf(earlier); !asked.IsZero() {
		all[timeKey] = manage.CursorPosition{asked.UnixMilli()}
	}
	maps.Copy(all, ends)
	return all.String()
}

// parseAsOf is the inverse of asOfText. The results are zero for "".
func parseAsOf(text string) (ends manage.Cursor, asked time.Time, _ error) {
	if text == "" {
		return nil, asked, nil
	}
	ends, err := manage.ParseCursor(text)
	if err != nil {
		return nil, asked, invalid("as_of %.40q is not the field as_of of an earlier answer", text)
	}
	asked = manage.TimeFromMillis(ends[timeKey][0])
	delete(ends, timeKey)
	return ends, asked, nil
}

func checkReason(reason string) error {
	known := []string{sending.MaxAttempts, sending.GivenUp, sending.TooLargeForRetry, sending.Refused}
	if reason != "" && !slices.Contains(known, reason) {
		return invalid("%.60q is no reason of dead letters: use %s", reason, strings.Join(known, ", "))
	}
	return nil
}

// DeadLetters lists a group's dead letters, the oldest first.
func (m *Service) DeadLetters(ctx context.Context, c *broker.Caller, group string, q DeadLetterQuery) (manage.Page[DeadLetter], error) {
	s, err := m.deadScan(c, group, q)
	if err != nil {
		return manage.Page[DeadLetter]{}, err
	}
	page, err := m.browse.NextPage(ctx, c, s)
	if err == nil {
		err = m.browse.AuditBodyAccess(ctx, c, page.Items...)
	}
	return manage.Page[DeadLetter]{Items: deadLetters(s, page.Items), Next: page.Next, Missing: page.Missing}, m.ignoreMissingTopic(group, err)
}

// allDead prepares a scan of the dead letters that a group has now, and returns each shard's count. Later dead letters are not included.
func (m *Service) allDead(ctx context.Context, c *broker.Caller, group string, f DeadLetterFilter) (*browse.Scan, []deadCounts, error) {
	s, err := m.deadScan(c, group, DeadLetterQuery{DeadLetterFilter: f})
	if err != nil {
		return nil, nil, err
	}
	if err := m.browse.CheckFilter(s); err != nil {
		return nil, nil, err
	}
	parts, missing, err := deadCountsOp.All(ctx, m.manage, c, []string{group})
	ends, total := manage.Cursor{}, int64(0)
	for _, p := range parts {
		total += p.Count[0]
		if s.Before != nil {
			p.End = min(p.End, s.Before[p.Shard][0])
		}
		if p.End > 0 && p.States[0].Of(s.OnlyState()) > 0 {
			ends[p.Shard] = manage.CursorPosition{p.End}
		}
	}
	if _, ok := m.catalog.Group(group); !ok && total == 0 && !letters.ReturnsToTopics(group) {
		err = cmp.Or(err, manage.NoGroup(group))
	}
	s.Before = ends
	return s, parts, manage.RequireAll(missing, err)
}

// selectDead is allDead for a change of states. total is how many letters the walk examines at most.
func (m *Service) selectDead(
	ctx context.Context, c *broker.Caller, group string, sel DeadLetterSelection,
) (_ *browse.Scan, total int64, _ error) {
	if sel.Letters != nil && len(sel.Letters) == 0 || len(sel.Letters) > manage.MaxLimit {
		return nil, 0, invalid("%d dead letters are selected: it is at least 1, and the limit is %d", len(sel.Letters), manage.MaxLimit)
	}
	s, parts, err := m.allDead(ctx, c, group, sel.DeadLetterFilter)
	if err != nil {
		return nil, 0, err
	}
	for _, ref := range sel.Letters {
		if ref.Shard, err = m.router.Resolve(ref.Shard); err != nil {
			return nil, 0, err
		}
		s.Letters = append(s.Letters, ref)
	}
	for _, p := range parts {
		total += p.States[0].Of(s.OnlyState())
	}
	if len(s.Letters) > 0 {
		total = int64(len(s.Letters))
	}
	return s, total, nil
}

// pin returns the selection of a scan in a form that means the same letters at any later time.
func pin(q *browse.Scan, sel DeadLetterSelection) DeadLetterSelection {
	sel.AsOf, sel.Letters = q.Before.String(), q.Letters
	if q.Begin.Kind == manage.AtTime {
		sel.From = manage.TimeFromMillis(q.Begin.At).Format(time.RFC3339Nano)
	}
	if q.End.Kind == manage.AtTime {
		sel.Until = manage.TimeFromMillis(q.End.At).Format(time.RFC3339Nano)
	}
	return sel
}

// countDead counts the letters of a selection, and reads them only if it has a filter.
func (m *Service) countDead(
	ctx context.Context, c *broker.Caller, s *browse.Scan, sel DeadLetterSelection, total int64,
) (n int64, _ error) {
	if len(sel.Letters) == 0 && sel.DeadLetterFilter == (DeadLetterFilter{State: sel.State}) {
		return total, nil
	}
	s.Limit, s.BodyLimit = manage.MaxLimit, 1
	err := m.browse.Walk(ctx, c, s, func(p manage.Part[browse.Message]) error { n += int64(len(p.Items)); return nil })
	return n, err
}
