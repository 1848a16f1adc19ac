package monitoring

import (
	"cmp"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
)

func memberLagFamily() family {
	return family{
		heading: aboutGroups, name: "metaq_broadcast_member_lag_messages", kind: gauge, shard: true, labels: []string{"group", "topic", "member"},
		help: "Messages of a topic that a connected broadcast member has not consumed yet, for those that are furthest behind (metrics-max-lags).",
		each: func(s *scrape, emit func(float64, ...string)) {
			lags := slices.Clone(s.reading.MemberLags)
			slices.SortStableFunc(lags, func(a, b sample.MemberLag) int { return cmp.Compare(b.Lag, a.Lag) })
			for _, l := range lags[:min(len(lags), s.conf.MaxLags)] {
				if !utf8.ValidString(l.Member) {
					l.Member = strconv.QuoteToASCII(l.Member)
				}
				emit(float64(l.Lag), l.Group, l.Topic, l.Member)
			}
		},
	}
}
