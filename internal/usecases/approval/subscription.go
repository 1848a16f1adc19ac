package approval

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/message"
)

// announceFor is how long the owner of a topic is alerted to an approved subscription.
const announceFor = time.Hour

// SplitSubscription splits the name of a subscription, TOPIC@GROUP.
func SplitSubscription(name string) (topic, group string) {
	topic, group, _ = strings.Cut(name, "@")
	return topic, group
}

func validSubscription(name string) error {
	if !strings.Contains(name, "@") {
		return errors.New("a subscription is named TOPIC@GROUP, like shop-orders@billing")
	}
	topic, group := SplitSubscription(name)
	return cmp.Or(message.ValidTopic(topic), message.ValidGroup(group))
}

// admitSubscription refuses a subscription to a topic that does not exist, and one that an older node would misread.
func (s *Service) admitSubscription(ctx context.Context, name string) error {
	if topic, _ := SplitSubscription(name); !s.exists(Topic, topic) {
		return refusal.New(refusal.NotFound, "there is no topic %s to subscribe to: see `metaq topic list`", topic)
	}
	return s.b.RequireFormat(ctx, access.DataFormat)
}

// orphaned reports whether a is a live subscription whose topic was deleted. It must not apply to a later topic of that name.
func (s *Service) orphaned(a *Application) bool {
	topic, _ := SplitSubscription(a.Name)
	return a.Kind == Subscription && a.live() && !s.exists(Topic, topic)
}

// NewSubscriptions lists the subscriptions that wait for a reviewer, or were approved or changed within the last hour.
func (s *Service) NewSubscriptions() (list []Application) {
	prefix, since := Subscription.key(""), s.records.Now().Add(-announceFor)
	for r := range applications.Ascend(s.records, prefix) {
		if !strings.HasPrefix(r.Key, prefix) {
			break
		}
		if a := r.Value; a.State == Pending || a.State == Approved && a.Updated.After(since) {
			list = append(list, a)
		}
	}
	return list
}
