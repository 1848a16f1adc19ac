package admission

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// DelayedTopic gets the messages of delayed exchanges when they are due. Part of the on-disk format.
const DelayedTopic = message.SystemTopicPrefix + "delayed_exchanges"

// Load describes the messages that a request wants to store, for rights and rate limits.
type Load struct {
	Part
	More    []Part // of a request with several topics
	Memory  int    // bytes that the request takes while it waits for a limit
	OneWay  bool
	Reply   bool // the messages are replies
	NoWait  bool // the request is refused instead of delayed
	Follows bool // the limits have admitted an earlier part of the same request, so they only charge this one
}

// Part is a message, or a batch of them, for one topic.
type Part struct {
	Topic, Body   []byte
	Batch         bool
	PropertyBytes int
}

// Len returns the number of parts.
func (l *Load) Len() int { return 1 + len(l.More) }

// At returns the part with index i.
func (l *Load) At(i int) *Part {
	if i == 0 {
		return &l.Part
	}
	return &l.More[i-1]
}

// Limiter is the rate limits of a shard. Package ratelimiter implements it. user is "" for an anonymous caller.
type Limiter interface {
	// Unlimited reports cheaply that no limit applies. False means that one may.
	Unlimited(topic []byte, user string) bool
	// Delay returns how long a load has to wait, or its refusal. It charges nothing. A positive delay reserves the load's memory.
	Delay(user string, load Load) (time.Duration, error)
	// Charge takes all parts of a load from the limits, also beyond them.
	Charge(user string, load Load)
	// Refund undoes Charge.
	Refund(user string, load Load)
}

// AdmittedSend is the result of [CheckSend]. Storing a message needs it as an argument.
type AdmittedSend struct {
	sender *Identity
	// Delay is how long the request has to wait before it is stored. If it is positive, the caller has to release the load's reserved
	// memory.
	Delay time.Duration
}

// Copied replaces the result of [CheckSend] when the broker stores a copy of a message that was admitted before: a due timer, a commit, a
// retry or a dead letter. It is refused for a client's message.
func Copied() AdmittedSend { return AdmittedSend{} }

// Sender returns the admitted identity, or nil for [Copied].
func (a AdmittedSend) Sender() *Identity { return a.sender }

// CheckSend applies the rights and the rate limits to all parts of a load, and charges all of them or none. A caller that then stores nothing
// refunds the load. limits is nil for a spool, which has no leader to count for it. CheckSend keeps id, and does not allocate unless it refuses.
func CheckSend(s *State, limits Limiter, id *Identity, load *Load) (AdmittedSend, error) {
	if err := CheckSender(s, id, load); err != nil {
		return AdmittedSend{}, err
	}
	if limits == nil || load.More == nil && limits.Unlimited(load.Topic, id.User) {
		return AdmittedSend{sender: id}, nil
	}
	admitted := AdmittedSend{sender: id}
	if !load.Follows {
		var err error
		if admitted.Delay, err = limits.Delay(id.User, *load); err != nil {
			return AdmittedSend{}, err
		}
	}
	limits.Charge(id.User, *load)
	return admitted, nil
}

// CheckSender is the part of [CheckSend] that is repeated after a delay: the rights.
func CheckSender(s *State, id *Identity, load *Load) error {
	err := checkTopic(s, id, load.Topic)
	for i := 0; err == nil && i < len(load.More); i++ {
		err = checkTopic(s, id, load.More[i].Topic)
	}
	return err
}

func checkTopic(s *State, id *Identity, topic []byte) error {
	switch {
	case string(topic) != DelayedTopic:
		return Check(s, id, Send, Resource{Kind: Topic, Name: topic})
	case id.Traits().Postpones:
		return nil
	}
	return refusal.New(refusal.TopicForbidden, "topic %s is the server's own: publish to a delayed exchange instead", DelayedTopic)
}
