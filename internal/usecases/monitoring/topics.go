package monitoring

import (
	"cmp"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func topicFamilies() []family {
	return []family{
		perTopic("metaq_topic_stored_bytes", gauge, "Bytes of the stored messages of a topic, for the metrics-top largest topics.",
			func(t *sample.Topic) int64 { return t.Size.Bytes }),
		perTopic("metaq_topic_fetched_messages_total", counter, "Messages that Kafka's consumers have read, for the metrics-top topics that have most.",
			func(t *sample.Topic) int64 { return t.Fetched }),
		perTopic("metaq_topic_large_bodies_total", counter, "Accepted messages with a body above 16 KiB, for the metrics-top topics that have most.",
			func(t *sample.Topic) int64 { return t.Warnings.LargeBodies }),
		perTopic("metaq_topic_ambiguous_tags_total", counter, "Accepted messages whose tag has a blank or could be taken for an expression, for the metrics-top topics that have most.",
			func(t *sample.Topic) int64 { return t.Warnings.AmbiguousTags }),
	}
}

// perTopic is a metric with a series for each of the topics that have the highest values. A value of zero has no series.
func perTopic(name string, k kind, help string, value func(*sample.Topic) int64) family {
	return family{
		heading: aboutGroups, name: name, help: help, kind: k, shard: true, labels: []string{"topic"},
		each: func(s *scrape, emit func(float64, ...string)) {
			var topics []*sample.Topic
			for i := range s.reading.Topics {
				if t := &s.reading.Topics[i]; value(t) > 0 {
					topics = append(topics, t)
				}
			}
			n := best(topics, s.conf.Top, func(a, b *sample.Topic) int {
				return cmp.Or(cmp.Compare(value(b), value(a)), cmp.Compare(a.Name, b.Name))
			})
			for _, t := range topics[:n] {
				emit(float64(value(t)), t.Name)
			}
		},
	}
}
