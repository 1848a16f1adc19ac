package limiting

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Slowed is a topic, group or user that one limit has delayed in one shard within the last 10 minutes.
type Slowed struct {
	Kind    string    `json:"kind" enum:"topic,group,user"`
	Name    string    `json:"name"`
	Limit   string    `json:"limit" doc:"Such as limit.messages, limit.bytes, degradation, or disk for a node's budget of disk reads."`
	Reads   bool      `json:"reads" doc:"Readers are slowed, not senders."`
	Shard   string    `json:"shard" doc:"For the limit disk: the node."`
	Share   int64     `json:"share" doc:"Messages (for limit.messages) or bytes a second that the limit allows in this shard, rounded up; 0: what the disk can give."`
	Ongoing bool      `json:"ongoing" doc:"It was still slowed at the last sample."`
	Since   time.Time `json:"since" doc:"The first delay after a pause of 10 s."`
	Last    time.Time `json:"last" doc:"The latest delay."`

	SharePerHour float64 `json:"share_per_hour,omitempty" doc:"The exact share of limit.messages, if that is below one a second, or the limit is no whole number a second."`

	Delayed      int64 `json:"delayed" doc:"Sends that have waited, or times that a reader was held."`
	Refused      int64 `json:"refused" doc:"Sends."`
	Dropped      int64 `json:"dropped" doc:"One-way sends that were refused, which their senders do not learn."`
	WaitedMillis int64 `json:"waited_ms" doc:"The sum over the sends, or the time in which readers were held."`
}

func (s Slowed) key() string {
	return fmt.Sprint(s.Kind, " ", s.Name, " ", s.Reads, " ", s.Limit, " ", s.Shard)
}

// Slowed lists the topics, groups and users that are throttled according to the last sample, by kind and name.
func (s *Service) Slowed(c *broker.Caller, q Query) (manage.Page[Slowed], error) {
	list, missing, err := s.AllSlowed(c, q)
	page := manage.PageOf(list, q.Paging, Slowed.key)
	page.Missing = missing
	return page, err
}

// AllSlowed is Slowed without pages. It also names the shards that did not answer.
func (s *Service) AllSlowed(c *broker.Caller, q Query) (list []Slowed, missing []string, _ error) {
	if err := s.Manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return nil, nil, err
	}
	latest := s.Samples.Latest()
	for _, x := range latest.Slowed {
		if q.matches(x.Kind, x.Name) {
			list = append(list, Slowed{
				Kind: x.Kind, Name: x.Name, Limit: x.Limit, Reads: x.Reads, Shard: x.Shard, Share: x.Share, Ongoing: x.Ongoing, Since: x.Since.UTC(), Last: x.Last.UTC(),
				SharePerHour: x.SharePerHour, Delayed: x.Delayed, Refused: x.Refused, Dropped: x.Dropped, WaitedMillis: x.Waited.Milliseconds(),
			})
		}
	}
	slices.SortFunc(list, func(a, b Slowed) int { return strings.Compare(a.key(), b.key()) })
	return list, latest.Missing, nil
}
