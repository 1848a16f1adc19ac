package manage

import (
	"cmp"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/breaker"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Caveats are warnings about the group's controls that affect its current consumers only partly, or not at all. A fully effective control
// has no caveat.
type Caveats struct {
	Hold    string `json:"hold,omitempty" doc:"For an open breaker, and for consume set to false."`
	Limits  string `json:"limits,omitempty"`
	Breaker string `json:"breaker,omitempty" doc:"For a breaker that is to trip by itself."`
	Retries string `json:"retries,omitempty" doc:"For the retry limit."`
	Reset   string `json:"reset,omitempty"`
	Resend  string `json:"resend,omitempty" doc:"For dead letters that are sent again."`
	Lag     string `json:"lag,omitempty"`
}

// The caveats of each kind of consumer.
var (
	KafkaCaveats = Caveats{
		Hold: "Kafka's consumers give up their partitions at their next heartbeat. Those that assign partitions themselves, as Flink and Spark do, are not held. " +
			"Afterwards, a partition without a committed offset begins where auto.offset.reset says.",
		Limits:  "The limits of a group do not act on Kafka's consumers, because a fetch names no group. The limit of their user does: metaq limit set user NAME.",
		Breaker: "Kafka's consumers report no failures, so the breaker does not trip by itself. Hold the group to stop them, or slow them with metaq limit set user NAME.",
		Retries: "The retry limit does not act on Kafka's consumers: they have no retries and no dead letters in the broker.",
		Reset:   "Kafka's consumers that assign partitions themselves, as Flink and Spark do, do not follow a reset while they run, and their next commit undoes it.",
		Resend:  "Kafka's consumers read no retry topic, so they do not get dead letters that are sent again. Send the messages to their topic instead.",
	}
	broadcastCaveats = Caveats{
		Breaker: "Broadcast consumers report no failures, so the breaker does not trip by itself. Hold the group to stop them.",
		Retries: "The retry limit does not act on broadcast consumers: a failed message is dropped. Only MetaQ's Go client retries, with the attribute broadcast.retry=member.",
		Resend:  "These broadcast consumers read no retry topic, so they do not get dead letters that are sent again. Send the messages to their topic instead.",
		Lag:     "Unless a broadcast consumer commits its progress to the server, a message counts as consumed once it is fetched. A handler that hangs may not show.",
	}
	orderedCaveats = Caveats{
		Breaker: "Ordered consumers retry by themselves and report no failures, so the breaker does not trip by itself. Hold the group to stop them.",
		Retries: "The retry limit does not act on ordered consumers, because they retry by themselves. Set their own limit: maxReconsumeTimes in Java, MaxAttempts in Go.",
	}
	classicJavaCaveats = Caveats{
		Retries: "RocketMQ's classic Java consumers have a retry limit of their own, maxReconsumeTimes. It overrides that of the group, unless they pop.",
	}
)

// CaveatTexts lists all texts, for their translation.
func CaveatTexts() (texts []string) {
	for _, c := range []Caveats{KafkaCaveats, broadcastCaveats, orderedCaveats, classicJavaCaveats} {
		texts = append(texts, c.Hold, c.Limits, c.Breaker, c.Retries, c.Reset, c.Resend, c.Lag)
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// add merges the caveats of another shard, which may know more: an ordered consumer has locks only in the shards of its queues.
func (c *Caveats) add(o Caveats) {
	if *c == (Caveats{}) || *c == classicJavaCaveats {
		*c = cmp.Or(o, *c)
	}
}

// Of lists the caveats of the controls that a configuration uses.
func (c *Caveats) Of(config *GroupConfig) (warnings []string) {
	add := func(used bool, caveat string) {
		if used && caveat != "" {
			warnings = append(warnings, caveat)
		}
	}
	a := config.Attributes
	add(!config.Consume || a[breaker.AttributeOpen] == "true", c.Hold)
	add(a[limitconfig.Messages]+a[limitconfig.Bytes]+a[diskbudget.Attribute] != "", c.Limits)
	add(a[breaker.AttributeMode] == breaker.ModeHold, c.Breaker)
	add(config.RetryMax != entry.DefaultGroup("").RetryMaxTimes, c.Retries)
	return warnings
}

// caveats are those of the consumers that a shard knows.
func (s Shard) caveats(group string) Caveats {
	if s.Clients.UsesKafka(group) {
		return KafkaCaveats
	}
	members := s.Clients.Members(group)
	switch {
	case slices.ContainsFunc(members, func(m clients.Member) bool { return m.Consumer.Model == clients.Broadcasting }):
		c := broadcastCaveats
		g, _ := s.Group(group)
		if clients.RetriesByMember(&g) && s.Clients.SubscriptionOf(group, message.RetryTopic(group)) != nil {
			c.Retries, c.Resend = "", ""
		}
		return c
	case len(members) > 0 && s.Clients.Locks.Held(group):
		return orderedCaveats
	case slices.ContainsFunc(members, isClassicJava):
		return classicJavaCaveats
	}
	return Caveats{}
}

func isClassicJava(m clients.Member) bool {
	return m.Client.Language == "JAVA" && m.Client.Protocol() == admission.Classic
}

var caveatsOp = DefineRead("caveats", func(_ context.Context, s Shard, group string) (Caveats, error) { return s.caveats(group), nil })

// Caveats asks the shards that have a leader for the caveats of a group. The caller has been admitted for that group.
func (m *Service) Caveats(ctx context.Context, c *broker.Caller, group string) (all Caveats) {
	parts, _ := caveatsOp.each(ctx, m, c, m.router.ShardsWithLeader(), group) // the change that they accompany is made all the same
	for _, p := range parts {
		all.add(p)
	}
	return all
}
