package monitoring

import (
	"github.com/metaqio/metaq/internal/base/stats"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/storage/entry"
)

func transactionFamilies() []family {
	return []family{
		now(aboutTxns, "metaq_transactions_open", "Open transactions.",
			func(s *scrape) float64 { return float64(s.gauges.Transactions) }),
		now(aboutTxns, "metaq_transaction_oldest_age_seconds", "Age of the oldest open transaction, 0 if there is none.",
			func(s *scrape) float64 { return s.gauges.TransactionAge.Seconds() }),
		count(aboutTxns, "metaq_transaction_checks_total", "Transaction checks sent to producers.",
			func(s *metrics.Stats) *stats.Counter { return &s.Checks }),
		{
			heading: aboutTxns, name: "metaq_transactions_ended_total", kind: counter, shard: true, labels: []string{"outcome"},
			help: "Transactions that ended, by outcome; given-up ones went to TRANS_CHECK_MAX_TIME_TOPIC, resumed ones came back from there.",
			each: func(s *scrape, emit func(float64, ...string)) {
				for outcome, d := range map[string]entry.Decision{
					"committed": entry.Commit, "rolled-back": entry.Rollback, "given-up": entry.GiveUp, "resumed": entry.Resume,
				} {
					emit(float64(s.broker.Stats.Ended[d].Load()), outcome)
				}
			},
		},
		now(aboutTxns, "metaq_xa_branches", "XA branches that are prepared, or decided by an operator and not forgotten.",
			func(s *scrape) float64 { return float64(s.gauges.Branches) }),
		now(aboutTxns, "metaq_xa_branch_oldest_age_seconds", "Age of the oldest of them, 0 if there is none.",
			func(s *scrape) float64 { return s.gauges.BranchAge.Seconds() }),
		{
			heading: aboutTxns, name: "metaq_xa_branches_ended_total", kind: counter, shard: true, labels: []string{"outcome"},
			help: "XA branches and atomic acknowledge-and-sends that ended, by outcome.",
			each: func(s *scrape, emit func(float64, ...string)) {
				emit(float64(s.broker.Stats.BranchesEnded[entry.Commit].Load()), "committed")
				emit(float64(s.broker.Stats.BranchesEnded[entry.Rollback].Load()), "rolled-back")
			},
		},
		now(aboutTxns, "metaq_kafka_transactions_open", "Open transactions of Kafka's producers that have messages in the shard.",
			func(s *scrape) float64 { return float64(s.gauges.KafkaTransactions.Open) }),
		now(aboutTxns, "metaq_kafka_transaction_oldest_age_seconds", "For how long the oldest of them has held up a queue, 0 if there is none.",
			func(s *scrape) float64 { return s.gauges.KafkaTransactions.Age.Seconds() }),
		{
			heading: aboutTxns, name: "metaq_kafka_transactions_ended_total", kind: counter, labels: []string{"outcome"},
			help: "Kafka transactions that this node has ended as their coordinator, by outcome; all but `committed` are aborts.",
			each: func(s *scrape, emit func(float64, ...string)) {
				if s.opts.KafkaTransactions != nil {
					s.opts.KafkaTransactions.Ended(func(outcome string, count int64) { emit(float64(count), outcome) })
				}
			},
		},
		{
			heading: aboutTxns, name: "metaq_kafka_transactional_ids", kind: gauge, help: "Transactional IDs in the cluster, which `max-transactional-ids` bounds.",
			value: func(s *scrape) float64 {
				if s.opts.KafkaTransactions == nil {
					return 0
				}
				return float64(s.opts.KafkaTransactions.IDs())
			},
		},
	}
}

// KafkaTransactions is the source of the metrics of the transaction coordinator.
type KafkaTransactions interface {
	// Ended calls f with the number of transactions for each outcome.
	Ended(f func(outcome string, count int64))
	// IDs is the number of transactional IDs.
	IDs() int
}
