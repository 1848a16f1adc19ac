package approval

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// Cost is the load that a request declares. The values are floats because their products exceed 64 bits.
type Cost struct {
	Deliveries   float64 `json:"deliveries_per_second" doc:"The rate, times the members of a group that broadcasts."`
	Bytes        float64 `json:"bytes_per_second"`
	LogBytes     float64 `json:"log_bytes,omitempty" doc:"Of a topic: the bodies that each replica keeps, before compression."`
	ArchiveBytes float64 `json:"archive_bytes,omitempty" doc:"Of a topic that is kept longer than the log: the bodies in the archive, before compression."`
}

// Cost computes the load that the request declares.
func (r *Request) Cost() Cost {
	deliveries := float64(r.Rate)
	if r.Broadcast {
		deliveries *= float64(r.Members)
	}
	return Cost{Deliveries: deliveries, Bytes: deliveries * float64(r.MessageBytes)}
}

// withStorage adds what the retention of a topic costs. The log keeps the bytes of all topics equally long.
func (s *Service) withStorage(a Application) Application {
	if a = presented(a); a.Kind != Topic {
		return a
	}
	conf, kept := s.b.Config(), s.retentionHours(&a.Request)
	a.Cost.LogBytes = a.Cost.Bytes * conf.RetentionTime.Seconds()
	switch all := a.Cost.Bytes * float64(kept) * time.Hour.Seconds(); {
	case kept <= hours(conf.RetentionTime):
	case conf.Archive != nil:
		a.Cost.ArchiveBytes = all
	default:
		a.Cost.LogBytes += sample.RetainedCopies * (all - a.Cost.LogBytes)
	}
	return a
}

// retentionHours is how long the topic of a request will keep its messages.
func (s *Service) retentionHours(r *Request) int64 {
	t, _ := s.b.CatalogTopic(r.Name)
	return cmp.Or(r.RetentionHours, hours(cmp.Or(entry.RetentionTime(t.Any().Attributes), s.b.Config().RetentionTime)))
}

// Difference is a field in which a request differs from an earlier one.
type Difference struct {
	Field string `json:"field"`
	From  string `json:"from"`
	To    string `json:"to"`
}

// DifferencesFrom lists the fields in which the request differs from an earlier one, which may be nil.
func (r *Request) DifferencesFrom(old *Request) (list []Difference) {
	if old == nil {
		return nil
	}
	compare := func(field string, from, to any) {
		if from != to {
			list = append(list, Difference{field, fmt.Sprint(from), fmt.Sprint(to)})
		}
	}
	deliveries := func(r *Request) string { return strconv.FormatFloat(r.Cost().Deliveries, 'f', 0, 64) }
	compare("owner", old.Owner, r.Owner)
	compare("purpose", old.Purpose, r.Purpose)
	compare("rate", old.Rate, r.Rate)
	compare("message_bytes", old.MessageBytes, r.MessageBytes)
	compare("members", old.Members, r.Members)
	compare("queues", old.Queues, r.Queues)
	compare("retention_hours", old.RetentionHours, r.RetentionHours)
	compare("broadcast", old.Broadcast, r.Broadcast)
	if r.Broadcast || old.Broadcast {
		compare("deliveries_per_second", deliveries(old), deliveries(r))
	}
	return list
}

// DescribeDifferences writes differences in one line.
func DescribeDifferences(list []Difference) string {
	var parts []string
	for _, d := range list {
		parts = append(parts, d.Field+" "+d.From+" → "+d.To)
	}
	return strings.Join(parts, ", ")
}

// AwaitsReview reports whether a reviewer can decide on the application.
func (a *Application) AwaitsReview() bool { return a.State == Pending || a.AwaitsRights() }

// version is a digest of all that a reviewer decides on. It is not stored, so applications of older releases have one too.
func (a *Application) version() string {
	content, _ := json.Marshal([]any{a.Request, a.State, a.Rights, a.Findings, a.Previous, a.Adopted, a.Applicant}) // these types always encode
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:8])
}

// presented returns a stored application with the fields that are derived from it.
func presented(a Application) Application {
	a = withRights(a)
	a.Version, a.Cost, a.Changes = a.version(), a.Request.Cost(), a.DifferencesFrom(a.Previous)
	return a
}

// recordSuperseded keeps the request that a reviewer may have read before the application changed, until a reviewer decides.
func (a *Application) recordSuperseded(old *Application) {
	a.Superseded = old.Superseded
	if old.AwaitsReview() && (!a.AwaitsReview() || a.Request != old.Request || a.Adopted != old.Adopted) {
		a.Superseded = new(old.Request)
	}
}

// checkVersion refuses a decision on another version than the reviewer has seen. An approval without a version counts only if there was no other.
func (a *Application) checkVersion(action, seen string) error {
	if seen == a.version() || seen == "" && (action != "approve" || a.Superseded == nil) {
		return nil
	}
	text := fmt.Sprintf("the application for %s %s is not the version %.40q any more, so nothing was decided", a.Kind, a.Name, seen)
	if seen == "" {
		text = fmt.Sprintf("the application for %s %s was changed while it waited, so an approval has to name its version", a.Kind, a.Name)
	}
	if list := a.DifferencesFrom(a.Superseded); len(list) > 0 {
		text += fmt.Sprintf("; the last change: %.500s", DescribeDifferences(list))
	}
	return &refusal.Error{
		Reason: refusal.Conflict, Text: text,
		Next: fmt.Sprintf("read it with `metaq application show %s '%s'`, and decide with --if-version (in the API: version)", a.Kind, a.Name),
	}
}
