package grpcapi

import (
	"math"
	"regexp"
	"slices"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// maxBackoffSteps bounds a list of delays. Clients repeat the last one.
const maxBackoffSteps = 64

// retryPolicy tells a push consumer how long a failed message waits. The Node.js client reads only an exponential policy, and the Python
// client only a list; both only whole seconds.
func retryPolicy(g *entry.Group, agent *v2.UA) *v2.RetryPolicy {
	attempts := min(max(g.RetryMaxTimes, 0), math.MaxInt32-1) + 1
	delays, language := retryDelays(g.RetryPolicy), agent.GetLanguage()
	if language == v2.Language_NODE_JS || language == v2.Language_PYTHON {
		factor := time.Duration(1)
		if takesSecondsForMilliseconds(agent) {
			factor = 1000
		}
		for i, d := range delays {
			delays[i] = max((factor*d + time.Second - 1).Truncate(time.Second), time.Second)
		}
	}
	if language == v2.Language_NODE_JS { // from the first delay to the longest in as many steps
		longest, growth := slices.Max(delays), 1.0
		if steps := slices.Index(delays, longest); steps > 0 {
			growth = math.Pow(float64(longest)/float64(delays[0]), 1/float64(steps))
		}
		return exponentialPolicy(attempts, delays[0], longest, float32(growth))
	}
	list := new(v2.CustomizedBackoff)
	for _, d := range delays {
		list.Next = append(list.Next, durationpb.New(d))
	}
	return &v2.RetryPolicy{MaxAttempts: attempts, Strategy: &v2.RetryPolicy_CustomizedBackoff{CustomizedBackoff: list}}
}

// earlyNodeRelease matches the releases up to 1.0.8. A later one may have the right unit, and would then wait a thousand times too long.
var earlyNodeRelease = regexp.MustCompile(`^1\.0\.[0-8]($|\D)`)

// takesSecondsForMilliseconds reports whether a client waits 2 ms where its policy says 2 s.
func takesSecondsForMilliseconds(agent *v2.UA) bool {
	return agent.GetLanguage() == v2.Language_NODE_JS && earlyNodeRelease.MatchString(agent.GetVersion())
}

// retryDelays lists the delays of a group's stored policy, or the default ones. The list is never empty.
func retryDelays(stored string) (delays []time.Duration) {
	var p protocol.GroupRetryPolicy
	if stored == "" || protocol.ParseJSON([]byte(stored), &p) != nil {
		return config.DefaultDelayLevels()
	}
	bounded := func(ms float64) time.Duration {
		return time.Duration(min(max(ms, 0), float64(maxInvisibleTime.Milliseconds()))) * time.Millisecond
	}
	switch {
	case p.Type == protocol.RetryExponential:
		e := p.ExponentialRetryPolicy
		if e == nil {
			e = protocol.DefaultExponentialRetryPolicy()
		}
		for ms := float64(e.Initial); len(delays) < maxBackoffSteps; ms *= float64(max(e.Multiplier, 1)) {
			delays = append(delays, bounded(min(ms, float64(e.Max))))
		}
		return slices.Compact(delays)
	case p.CustomizedRetryPolicy != nil && len(p.CustomizedRetryPolicy.Next) > 0:
		for _, ms := range p.CustomizedRetryPolicy.Next[:min(len(p.CustomizedRetryPolicy.Next), maxBackoffSteps)] {
			delays = append(delays, bounded(float64(ms)))
		}
		return delays
	}
	return config.DefaultDelayLevels()
}

func exponentialPolicy(attempts int32, initial, longest time.Duration, growth float32) *v2.RetryPolicy {
	return &v2.RetryPolicy{MaxAttempts: attempts, Strategy: &v2.RetryPolicy_ExponentialBackoff{ExponentialBackoff: &v2.ExponentialBackoff{
		Initial: durationpb.New(initial), Max: durationpb.New(longest), Multiplier: growth,
	}}}
}
