package retries

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// attemptProperties are the properties that describe earlier attempts. A resent dead letter begins without them.
var attemptProperties = []string{
	message.PropertyDLQReason, message.PropertyDLQTime, message.PropertyDLQClient, message.PropertyDLQAttempts, message.PropertyLastAttempt,
	message.PropertyReconsumeTime, message.PropertyMaxReconsumeTimes, message.PropertyFirstPopTime, message.PropertyDelayLevel, message.PropertyError,
	message.PropertyErrorKind,
}

// Resend redelivers the dead letter at a position to its group, with a new set of attempts, whatever the letter's state is. It returns the
// retry topic that has the copy, which no other group reads. The dead letter stays, in the state resent.
func (s *Service) Resend(ctx context.Context, group string, pos message.Position) (topic string, err error) {
	u, err := s.beginResend(ctx, group)
	if err != nil {
		return "", err
	}
	defer u.End()
	c, err := s.prepare(ctx, u, group, pos)
	if err != nil {
		return "", err
	}
	if err := u.Commit(ctx, func(tx *store.Tx) error { return c.add(s.sending.In(tx), u) }); err != nil {
		return "", err
	}
	s.meters.Stats.Resent.Add(1)
	return c.route.To, nil
}

func (s *Service) beginResend(ctx context.Context, group string) (*letters.Update, error) {
	if why := s.store.Refusing.Load(); why != nil {
		return nil, why
	}
	if _, ok := s.store.Group(group); !ok && !letters.ReturnsToTopics(group) {
		return nil, refusal.Missing(refusal.GroupNotFound, "subscription group [%s] not exist", group)
	}
	return s.letters.Begin(ctx, group)
}

// letterCopy is the copy of a dead letter for a retry topic.
type letterCopy struct {
	send    *sending.Request // nil: the letter is skipped
	problem error            // why it is skipped; nil: it is not wanted any more
	letter  letters.Letter
	listed  bool // its queue still has the letter, so it has a state
	route   letters.ResendRoute
}

// size is an upper bound of the copy's size in an entry.
func (c *letterCopy) size() int {
	if c.send == nil {
		return 0
	}
	return len(c.send.Body) + len(c.send.Properties) + sending.CopyOverhead
}

// add puts the copy into the entry of a pass, and marks the letter.
func (c *letterCopy) add(pass *sending.Pass, u *letters.Update) error {
	_, err := pass.Send(admission.Copied(), c.send)
	if errors.Is(err, store.ErrCold) {
		return refusal.New(refusal.TopicNotFound, "topic %s was deleted during the resend", c.route.To)
	}
	if err == nil && c.listed {
		u.Mark(c.letter, letters.Resent)
	}
	return err
}

// prepare reads a dead letter, and makes its copy and the topic for that.
func (s *Service) prepare(ctx context.Context, u *letters.Update, group string, pos message.Position) (c letterCopy, err error) {
	_, rec, err := s.store.HeldRecordAt(pos)
	if err != nil {
		return c, err
	}
	origin, ok := message.Property(rec.Properties, message.PropertyRetryTopic)
	switch {
	case string(rec.Topic) != message.DLQTopic(group):
		return c, refusal.New(refusal.InvalidParameter, "the message at position %d is in topic %s: it is no dead letter of group %s", pos, rec.Topic, group)
	case !ok:
		return c, refusal.New(refusal.InvalidParameter, "the dead letter at position %d does not name its topic (%s)", pos, message.PropertyRetryTopic)
	}
	if name, _ := message.Property(rec.Properties, message.PropertyLiteTopic); len(s.store.Committed(group, queue.LiteQueue(string(origin), string(name)))) > 0 {
		return c, refusal.New(refusal.Unsupported, "the dead letter at position %d is from lite topic %s, and lite consumers read no retry topic: "+
			"send the message to the lite topic again", pos, name)
	}
	c.letter, c.route.Topic = letters.LetterOf(&rec), string(origin)
	if letters.ReturnsToTopics(group) {
		c.send, err = s.copyRefused(c.route.Topic, &rec)
	} else {
		c.send, err = s.copyForRetry(ctx, group, c.route.Topic, &rec)
	}
	if err != nil {
		return c, err
	}
	c.route.To = string(c.send.Topic)
	to, _ := s.store.Topic(c.route.To)
	c.send.QueueID = rand.Int32N(max(min(to.ReadQueues, to.WriteQueues), 1))
	if marked := sending.MarkedQueue(rec.Properties, &to); marked >= 0 && letters.ReturnsToTopics(group) {
		c.send.QueueID = marked
	}
	c.listed, err = s.letters.Has(u.Set, c.letter)
	return c, err
}

// copyForRetry makes the copy of a group's dead letter, and the retry topic for it.
func (s *Service) copyForRetry(ctx context.Context, group, topic string, letter *message.Record) (*sending.Request, error) {
	retry, err := s.ensureResendTopic(ctx, group, topic, letter)
	if err != nil {
		return nil, err
	}
	r := sending.NextAttempt(letter, retry)
	r.Arrived, r.Reconsumed, r.Properties = true, 0, message.AppendWithout(nil, sending.Confine(letter.Properties, retry), attemptProperties...)
	return r, nil
}

// copyRefused makes the copy of a refused message for its own topic. A delay begins again.
func (s *Service) copyRefused(topic string, letter *message.Record) (*sending.Request, error) {
	if _, ok := s.store.Topic(topic); !ok || strings.HasPrefix(topic, "%") || message.IsSystemTopic(topic) {
		return nil, refusal.New(refusal.InvalidParameter, "shard %s has no topic %.255s that takes the refused messages: create it there, and send them again",
			s.store.Config().Name, topic)
	}
	r := sending.Copy(letter, []byte(topic), 0)
	r.Properties = sending.WithoutMarks(sending.Confine(letter.Properties, topic))
	return r, nil
}

// ensureResendTopic makes the retry topic from which a group gets messages of a topic, and names it.
func (s *Service) ensureResendTopic(ctx context.Context, group, topic string, letter *message.Record) (string, error) {
	if !s.popsRetries(group, letter) {
		_, err := s.registry.EnsureRetry(ctx, group, message.RetryTopic(group))
		return message.RetryTopic(group), err
	}
	if _, exists := s.store.Topic(topic); !exists { // consumers pop the retries together with their topic
		return "", refusal.New(refusal.InvalidParameter, "shard %s has no topic %.255s, without which group %s cannot receive its dead letters: create it, and send them again",
			s.store.Config().Name, topic, group)
	}
	name := message.PopRetryTopicV2(group, topic)
	if len(name) > message.MaxLongTopic {
		return "", refusal.New(refusal.InvalidParameter, "group %s has no retries in topic %s: their topic's name would exceed %d bytes", group, topic, message.MaxLongTopic)
	}
	return name, s.registry.EnsureQueue(ctx, name)
}

// popsRetries reports whether a group is to pop a dead letter. Consumers that send messages back read %RETRY%group, even if they pop.
func (s *Service) popsRetries(group string, letter *message.Record) bool {
	retry := message.RetryTopic(group)
	if s.clients.SubscriptionOf(group, retry) != nil {
		return false
	}
	if _, told := message.Property(letter.Properties, message.PropertyDLQTime); !told { // the property did not fit
		return !slices.Contains(s.store.TopicsOf(group), retry)
	}
	_, sentBack := message.Property(letter.Properties, message.PropertyDLQClient)
	return !sentBack
}
