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
	}
}
