package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/message"
)

// QueryAll looks for messages by ID or key in all topics that the caller may read, the newest first. q.Topic is ignored.
func (a *Admin) QueryAll(ctx context.Context, q *search.Query, visit func(*message.Record) bool) error {
	var topics []string
	for _, topic := range a.TopicNames() {
		// Delayed messages and retries are checked one by one, by the topic that they were sent to.
		byRecord := topic == message.TopicTimer || topic == message.TopicSchedule || message.IsRetryTopic(topic)
		if byRecord || !message.IsSystemTopic(topic) && a.mayRead([]byte(topic)) {
			topics = append(topics, topic)
		}
	}
	return a.f.Search.QueryAll(ctx, q, topics, a.mayReadRecord, visit)
}
