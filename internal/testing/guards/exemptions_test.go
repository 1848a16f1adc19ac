package guards

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/doctest"
)

var updateManual = flag.Bool("update", false, "write the exemptions into docs/reference/security.md")

// exemption is the cells in which a guard does not stop a way.
type exemption struct {
	columns       []*column
	any, without  trait // a way needs one of the first, if there are some, and none of the second
	unplayable    bool  // there is no such request; otherwise the test shows that it is served
	guard         string
	requests, why string
}

func (e *exemption) covers(w *way, col *column) bool {
	return slices.Contains(e.columns, col) && (e.any == 0 || w.traits&e.any != 0) && w.traits&e.without == 0
}

// exemptions are tried in this order.
var exemptions = []exemption{
	{
		columns: except(columns, withoutCredential, withoutRule, topicDenied, groupDenied), any: copies, unplayable: true,
		guard: "All but keys and rules", requests: "Backups, imports and salvage",
		why: "They are an administrator's work, and copy messages that were accepted before.",
	}, {
		columns: []*column{byToken, tokenRevoked}, any: overGRPC | overKafka | overAMQP | overSTOMP, unplayable: true, guard: "Tokens", requests: "gRPC, Kafka's protocol, AMQP, STOMP",
		why: "Their clients have keys and certificates.",
	}, {
		columns: duringWait, without: waits, unplayable: true, guard: "A right that is withdrawn during a wait", requests: "Requests that do not wait for messages",
		why: "They are judged when they are served.",
	}, {
		columns: []*column{exchangeDenied}, without: namesExchange, unplayable: true, guard: "A rule for an exchange", requests: "All but publishing, and bindings from or to it",
		why: "They name no exchange.",
	}, {
		columns: []*column{withoutConsent}, without: binds, unplayable: true, guard: "The consent of a topic's owner", requests: "All but new bindings",
		why: "The owner is asked once, when a binding is created, and can pause or remove it later.",
	}, {
		columns: []*column{withoutConsent, rateLimit}, any: forwards, guard: "The consent of a topic's owner, rate limits", requests: "The source of a binding",
		why: "The right to read it is enough. Copies count for the limits of their destination.",
	}, {
		columns: []*column{ruleRemoved, keyRevoked, userRemoved}, any: ofQueue, guard: "A right that ends later", requests: "Declared bindings and dead-letter exchanges",
		why: "They belong to their queue.",
	}, {
		columns: []*column{readOnly, sizeLimit, rateLimit, unapproved}, any: withholds, guard: "The limits of a topic", requests: "A paused binding's dead letters",
		why: "Only an administrator resends them.",
	}, {
		columns: []*column{keyRevoked, tokenRevoked}, any: routes, guard: "A revoked key or token", requests: "A binding that was created with it",
		why: "It acts with the rights of the user, and stops when those end.",
	}, {
		columns: []*column{topicDenied}, any: publishes, guard: "A rule for the topic", requests: "Publishing to an exchange",
		why: "The publisher needs the rule for the exchange, and the creator of the binding that for the topic.",
	}, {
		columns: []*column{topicDenied}, any: ofGroup, without: shows, guard: "A rule for the topic", requests: "Consuming, resending and dismissing dead letters",
		why: "Dead letters belong to their group.",
	}, {
		columns: []*column{topicDenied}, any: reports, guard: "A rule for the topic", requests: "The report of a failure",
		why: "It takes effect only when a consumer with that right gives the message back.",
	}, {
		columns: []*column{groupDenied}, any: declares, without: namesGroup, guard: "A rule for a group", requests: "Declaring and deleting a queue with a topic of its own",
		why: "The group is created and deleted with the topic, whose rule decides. A consumer needs both rules.",
	}, {
		columns: []*column{groupDenied}, without: namesGroup | ofCluster, guard: "A rule for a group", requests: "Sends, their transactions and recalls, lookups in a topic, bindings, and Kafka's fetches",
		why: "They name no consumer group, or the one that all tools share. A Kafka consumer needs the rule to join and to commit.",
	}, {
		columns: []*column{readOnly}, any: followsRoute, guard: "A read-only topic", requests: "Ordinary classic sends",
		why: "The route leads clients away. As in RocketMQ, a client with an old route is still served.",
	}, {
		columns: []*column{drained}, any: drains, guard: "A shard that is being removed", requests: "Acknowledge-and-send",
		why: "The consumer could not finish the shard's messages otherwise.",
	}, {
		columns: []*column{readOnly, sizeLimit, drained}, without: stores, guard: "A read-only topic, a size limit, a shard that is being removed",
		requests: "All that stores no new message", why: "A commit, a due timer, a retry or a dead letter was accepted before, and is never refused a second time.",
	}, {
		columns: []*column{rateLimit, breaker}, any: byKafkaConsumer, guard: "The rate limits and the breaker of a group", requests: "The requests of Kafka's consumers",
		why: "A fetch names no group. An open breaker takes the partitions from the group's members instead.",
	}, {
		columns: []*column{rateLimit}, any: declares, guard: "Rate limits", requests: "Declaring and deleting a queue",
		why: "The limits count messages and their bytes.",
	}, {
		columns: []*column{rateLimit, unapproved}, without: stores | delivers | forwards | byKafkaConsumer | creates, guard: "Rate limits, an ended approval",
		requests: "Acknowledgements, decisions, lookups, an operator's changes, and changes of queues that create no topic", why: "They finish or inspect work that was admitted before.",
	}, {
		columns: []*column{rateLimit, breaker}, any: peeks, guard: "Rate limits, an open breaker", requests: "A classic peek",
		why: "It takes no message, and so never gets past the first ones.",
	}, {
		columns: []*column{breaker}, without: delivers, guard: "An open breaker", requests: "All but deliveries to the group",
		why: "Producers go on, and consumers finish the messages that they have.",
	},
}

// exemptionOf returns the exemption of a cell, or nil.
func exemptionOf(w *way, col *column) *exemption {
	for i := range exemptions {
		if exemptions[i].covers(w, col) {
			return &exemptions[i]
		}
	}
	return nil
}

func TestTheManualListsTheExemptions(t *testing.T) {
	cells, exempt := map[*exemption]int{}, 0
	for _, w := range ways {
		for _, col := range columns {
			cells[exemptionOf(w, col)]++
		}
	}
	var table strings.Builder
	table.WriteString("| Guard | Does not apply to | Why |\n| --- | --- | --- |\n")
	for i := range exemptions {
		e := &exemptions[i]
		require.Positive(t, cells[e], "no cell has the exemption of %s from %s", e.requests, e.guard)
		exempt += cells[e]
		fmt.Fprintf(&table, "| %s | %s | %s |\n", e.guard, e.requests, e.why)
	}
	t.Logf("%d rows and %d columns make %d cells, of which %d have one of %d exemptions", len(ways), len(columns), len(ways)*len(columns), exempt, len(exemptions))
	doctest.Generated(t, "docs/reference/security.md", "exemptions", table.String(), *updateManual)
}
