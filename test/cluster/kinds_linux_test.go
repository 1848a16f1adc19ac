package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/archival"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/internal/usecases/spooling"
	"github.com/metaqio/metaq/message"
)

// How the tests of the inventory make each kind of state, find it, and end it as its clients would.

// stateShard has all state. It is not the control shard, so it can be removed.
const stateShard = "broker-b"

// A stateKind plays one kind of the inventory. Each function gets a node of the cluster that is meant.
type stateKind struct {
	topic   string
	prepare func(*node) // makes the message that the state refers to; may be nil
	plant   func(*node) // nil for spools: see fillSpool
	has     func(*node) bool
	finish  func(*node)
	blocks  string // what an operation says that waits for it
}

const spoolTopic = "clicks"

// stateKinds returns the players for one scenario, by the names of the inventory.
func stateKinds() map[string]stateKind {
	return map[string]stateKind{
		"Messages": {
			topic: "plain", blocks: "1 messages of topic plain",
			plant:  func(n *node) { n.sendTo(stateShard, "plain", "plain", 0) },
			has:    func(n *node) bool { return len(n.read("plain")) == 1 },
			finish: func(n *node) { n.commit("plain") },
		},
		"Offsets": {
			topic:   "read",
			prepare: func(n *node) { n.sendTo(stateShard, "read", "read", 0) },
			plant:   func(n *node) { n.commit("read") },
			has:     func(n *node) bool { return n.hasCommitted("read") },
			finish:  func(n *node) { n.commit("read") },
		},
		"Spools": {
			topic: spoolTopic, blocks: "spool",
			has:    func(n *node) bool { return len(n.read(spoolTopic)) == 1 },
			finish: func(*node) {},
		},
		"Timers": timerKind(), "Half messages": halfKind(), "XA branches": branchKind(), "Leases": leaseKind(), "Dead letters": letterKind(), "Imports": importKind(),
		"Sequences": sequenceKind(), "Archived messages": archiveKind(), "Retained messages": retainedKind(),
		"Open Kafka transactions": openTransactionKind(), "Aborted offsets": abortedKind(),
		"Unforwarded messages": unforwardedKind(), "Marks of copies": markKind(), "Declared queues": queueKind(),
	}
}

// retainedKind has one message whose segment is deleted before other state is made. The topic is compacted, so that the archive does not take it.
func retainedKind() stateKind {
	const topic, filler = "ledger", "filler"
	send := func(n *node, body string) { n.sendTo(stateShard, topic, body, 0, message.PropertyKeys, body) }
	return stateKind{
		topic: topic, blocks: "topic ledger is compacted",
		prepare: func(n *node) {
			send(n, "copied")
			n.do(http.MethodPatch, "/topics/"+topic, manage.TopicChange{Attributes: map[string]string{"cleanup.policy": "COMPACTION"}}, nil)
			n.putStateTopic(filler)
			for range 9 { // they fill two segments
				n.sendTo(stateShard, filler, strings.Repeat("f", 4_000_000), 0)
			}
			n.do(http.MethodDelete, "/topics/"+filler, nil, nil)
			n.must("cluster", "config", "retention-bytes=32MiB", "--broker", stateShard)
			eventually(n.t, func() error {
				var s archival.ArchiveStatus
				return errors.Join(n.api().Do(n.t.Context(), http.MethodGet, "/archive", nil, &s), errorUnless(s.RetainedBytes > 0, "nothing is retained"))
			})
			n.must("cluster", "config", "retention-bytes=0", "--broker", stateShard)
		},
		plant:  func(n *node) { send(n, "logged") },
		has:    func(n *node) bool { return len(n.read(topic)) == 2 },
		finish: func(n *node) { n.do(http.MethodDelete, "/topics/"+topic, nil, nil) },
	}
}

func archiveKind() stateKind {
	const topic = "audit"
	has := func(n *node) bool {
		var step archival.VerifyStep
		err := n.api().Do(n.t.Context(), http.MethodPost, "/archive/verify", archival.VerifyRequest{Cursor: "0.0." + stateShard}, &step)
		return err == nil && step.Messages > 0 && len(step.Broken) == 0
	}
	return stateKind{
		topic: topic, blocks: "topic audit is archived", has: has,
		prepare: func(n *node) {
			n.do(http.MethodPatch, "/settings", map[string]string{"archive": n.path("archive"), "archive-grace": "1s", "compress-after": "1s"}, nil)
			n.do(http.MethodPatch, "/topics/"+topic, manage.TopicChange{Attributes: map[string]string{"retention.time": "forever"}}, nil)
		},
		plant: func(n *node) {
			for range 5 { // they fill a segment
				n.sendTo(stateShard, topic, strings.Repeat("a", 4_000_000), 0)
			}
			eventually(n.t, func() error { return errorUnless(has(n), "nothing is archived") })
		},
		finish: func(n *node) { n.do(http.MethodDelete, "/topics/"+topic, nil, nil) },
	}
}

func timerKind() stateKind {
	timers := func(n *node) (list []admin.Timer) {
		n.admin(func(ctx context.Context, a *admin.Client) (err error) {
			list, _, err = a.Timers(ctx, "timed", 10)
			return err
		})
		return list
	}
	return stateKind{
		topic: "timed", blocks: "1 delayed messages",
		plant: func(n *node) {
			n.sendTo(stateShard, "timed", "tomorrow", 0, message.PropertyUniqueKey, message.NewUniqueKey(),
				message.PropertyTimerDeliverMs, fmt.Sprint(time.Now().Add(24*time.Hour).UnixMilli()))
		},
		has: func(n *node) bool { return len(timers(n)) == 1 },
		finish: func(n *node) {
			n.admin(func(ctx context.Context, a *admin.Client) error { return a.RecallTimer(ctx, timers(n)[0]) })
		},
	}
}

func halfKind() stateKind {
	s := &releasedState{halves: map[string]*protocol.Command{}}
	return stateKind{
		topic: "paid", blocks: "1 transactions",
		plant: func(n *node) {
			s.halves[stateShard] = n.sendTo(stateShard, "paid", "half", message.FlagTransactionPrepared, message.PropertyHalf, "true", message.PropertyProducerGroup, "shop")
		},
		has: func(n *node) (has bool) {
			n.admin(func(ctx context.Context, a *admin.Client) error {
				list, _, err := a.Transactions(ctx, "shop", 10)
				has = len(list) == 1
				return err
			})
			return has
		},
		finish: func(n *node) {
			s.end(n, stateShard, "", message.FlagTransactionCommit)
			n.awaitMessages("paid", 1)
			n.commit("paid")
		},
	}
}

func branchKind() stateKind {
	const xid = "1:aa:"
	call := func(n *node, code int32, body []byte) string {
		return string(n.callShard(stateShard, success, code, string(body), protocol.FieldXID, xid).Body)
	}
	return stateKind{
		topic: "transfers", blocks: "XA branch",
		plant: func(n *node) {
			work := protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte("transfers"), Body: []byte("transfer")}}}
			call(n, protocol.ReqXaPrepare, work.Append(nil))
		},
		has: func(n *node) bool { return strings.Contains(call(n, protocol.ReqXaRecover, nil), xid) },
		finish: func(n *node) {
			call(n, protocol.ReqXaCommit, nil)
			n.awaitMessages("transfers", 1)
			n.commit("transfers")
		},
	}
}

func leaseKind() stateKind {
	s := &releasedState{receipts: map[string]string{}}
	return stateKind{
		topic: "jobs", blocks: "of topic jobs are not consumed",
		prepare: func(n *node) { n.sendTo(stateShard, "jobs", "job", 0) },
		plant: func(n *node) {
			bodies, a := n.pop(stateShard)
			require.Len(n.t, bodies, 1)
			s.receipts[stateShard] = fmt.Sprintf("0 %s %s %s 0 %s 0", field(a, "popTime"), field(a, "invisibleTime"), field(a, "reviveQid"), stateShard)
		},
		has: func(n *node) bool {
			visible, _ := n.pop(stateShard)
			return len(n.read("jobs")) == 1 && len(visible) == 0
		},
		finish: func(n *node) { s.answerPop(n, stateShard, protocol.ReqAckMessage, 0) },
	}
}

func letterKind() stateKind {
	var position message.Position
	return stateKind{
		topic: "failing", blocks: "1 dead letters",
		prepare: func(n *node) {
			var err error
			_, position, err = message.ParseOffsetID(field(n.sendTo(stateShard, "failing", "failing", 0), "msgId"))
			require.NoError(n.t, err)
		},
		plant: func(n *node) {
			n.callShard(stateShard, success, protocol.ReqConsumerSendMsgBack, "", "group", "billing", "offset", int64(position), "delayLevel", -1, "originTopic", "failing")
			n.commit("failing")
		},
		has:    func(n *node) bool { return n.countLetters("billing") == 1 },
		finish: func(n *node) { n.runOwn("", "dead-letter", "dismiss", "--group=billing", "--from=earliest", "--yes") },
	}
}

// unforwardedKind has a message that was copied, and one that waits for its paused binding. The lag may count both, because a new
// leader begins at the last saved cursor.
func unforwardedKind() stateKind {
	const topic = "routed"
	pause := func(n *node, paused bool) {
		n.do(http.MethodPatch, "/bindings/"+topic, routing.BindingChange{Paused: &paused}, nil)
	}
	return stateKind{
		topic: topic, blocks: "messages of topic routed are not forwarded by binding routed",
		prepare: func(n *node) {
			n.bindThroughExchange(topic)
			n.forward(topic, "copied")
			pause(n, true)
		},
		plant: func(n *node) { n.sendTo(stateShard, topic, "waiting", 0) },
		has: func(n *node) bool {
			lag := int64(-1)
			eventually(n.t, func() error { // after a restart, the binding first has to learn which copies are stored
				lag = n.lagOf(topic)
				return errorUnless(lag <= 1, "the lag counts a message that is copied")
			})
			return lag == 1 && len(n.read(topic)) == 2 && len(n.read(copiesOf(topic))) == 1
		},
		finish: func(n *node) {
			pause(n, false)
			eventually(n.t, func() error { return errorUnless(n.lagOf(topic) == 0, "the binding is behind") })
			require.ElementsMatch(n.t, []string{"copied", "waiting"}, slices.Collect(maps.Values(n.read(copiesOf(topic)))))
		},
	}
}

// markKind has a message that was copied. Without the mark of that, its binding copies it again.
func markKind() stateKind {
	const topic = "marked"
	return stateKind{
		topic:   topic,
		prepare: func(n *node) { n.bindThroughExchange(topic) },
		plant:   func(n *node) { n.forward(topic, "once") },
		has:     func(n *node) bool { return n.lagOf(topic) == 0 && len(n.read(copiesOf(topic))) == 1 },
		finish:  func(*node) {},
	}
}

func copiesOf(topic string) string { return topic + "-copies" }

// bindThroughExchange leads a topic to one in the control shard. The exchange and the first binding have the topic's name.
func (n *node) bindThroughExchange(topic string) {
	exchange, copies := graph.ExchangeNode(topic), copiesOf(topic)
	n.putTopic(copies, admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite, Attributes: map[string]string{entry.AttributeShard: shardNames[0]}})
	n.do(http.MethodPost, "/exchanges", graph.Exchange{Name: topic, Type: graph.Fanout}, nil)
	n.do(http.MethodPost, "/bindings", graph.Definition{Name: copies, From: exchange, To: graph.Node(copies)}, nil)
	n.do(http.MethodPost, "/bindings", graph.Definition{Name: topic, From: graph.Node(topic), To: exchange}, nil)
}

// forward sends the first message of a topic, and waits for its copy.
func (n *node) forward(topic, body string) {
	n.sendTo(stateShard, topic, body, 0)
	n.awaitMessages(copiesOf(topic), 1)
}

// lagOf returns -1 if the binding does not exist, or its lag is not known yet.
func (n *node) lagOf(binding string) int64 {
	var b routing.Binding
	err := n.api().Do(n.t.Context(), http.MethodGet, "/bindings/"+binding, nil, &b)
	if err != nil || len(b.Missing) > 0 || b.State == routing.Starting {
		return -1
	}
	return b.Lag
}

// importedShard is that of an import whose source is never asked.
const importedShard = "east"

func importKind() stateKind {
	return stateKind{
		topic: "imported", blocks: "is being imported",
		plant: func(n *node) { n.beginImport("127.0.0.1:1") },
		has: func(n *node) bool {
			var imports manage.Page[importing.Import]
			n.do(http.MethodGet, "/imports", nil, &imports)
			return len(imports.Items) == 1
		},
		finish: func(n *node) { n.do(http.MethodPost, "/imports/"+importedShard+"/abandon", nil, nil) },
	}
}

func (n *node) beginImport(source string) {
	n.do(http.MethodPost, "/imports", importing.Source{Shard: importedShard, Nameservers: []string{source}, Cluster: "Old", Address: source}, nil)
}

func (n *node) api() *apiclient.Client { return &apiclient.Client{Address: n.address, Timeout: limit} }

// do repeats a request of the HTTP API until it succeeds.
func (n *node) do(method, path string, in, out any) {
	n.t.Helper()
	eventually(n.t, func() error { return n.api().Do(n.t.Context(), method, path, in, out) })
}

func (n *node) countLetters(group string) (count int64) {
	var page manage.Page[deadletters.DeadLetterCount]
	eventually(n.t, func() error {
		page = manage.Page[deadletters.DeadLetterCount]{}
		return errors.Join(n.api().Do(n.t.Context(), http.MethodGet, "/dead-letters", nil, &page), errorUnless(len(page.Missing) == 0, "a shard is missing"))
	})
	for _, c := range page.Items {
		if c.Group == group {
			count += c.Count
		}
	}
	return count
}

// commit has the group billing consume the one message of a topic.
func (n *node) commit(topic string) {
	n.callShard(stateShard, success, protocol.ReqPullMessage, "", "consumerGroup", "billing", "topic", topic, "queueId", 0, "queueOffset", 0, "maxMsgNums", 32,
		"sysFlag", 4, "commitOffset", 0, "suspendTimeoutMillis", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG")
	n.callShard(stateShard, success, protocol.ReqUpdateConsumerOffset, "", "consumerGroup", "billing", "topic", topic, "queueId", 0, "commitOffset", 1)
	eventually(n.t, func() error { return errorUnless(n.hasCommitted(topic), "the offset is not stored") })
}

func (n *node) hasCommitted(topic string) (has bool) {
	n.admin(func(ctx context.Context, a *admin.Client) error {
		offsets, err := a.Offsets(ctx, "billing", topic)
		has = slices.ContainsFunc(offsets, func(o admin.GroupOffset) bool { return o.Committed > 0 })
		return err
	})
	return has
}

func (n *node) awaitMessages(topic string, count int) {
	n.t.Helper()
	eventually(n.t, func() error {
		bodies := slices.Collect(maps.Values(n.read(topic)))
		return errorUnless(len(bodies) == count, fmt.Sprintf("%s has %q", topic, bodies))
	})
}

// putStateTopic makes a topic with one queue on each shard.
func (n *node) putStateTopic(name string) {
	config := admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: admin.PermRead | admin.PermWrite}
	if name == spoolTopic {
		config.Attributes = map[string]string{"consistency": "available"}
	}
	n.putTopic(name, config)
}

// fillSpool has a node keep one message for stateShard. REQUIRES: it reaches no majority, and has applied the topic.
func (n *node) fillSpool() {
	n.t.Helper()
	port := 0
	n.awaitStatus("open", func(s health.Status) bool {
		for _, shard := range s.Shards {
			if i := slices.IndexFunc(shard.Nodes, func(o health.NodeStatus) bool { return o.Address == n.address }); i >= 0 && shard.Name == stateShard {
				port = shard.Nodes[i].Port
			}
		}
		return port != 0
	})
	eventually(n.t, func() error { // an earlier send might have an unknown outcome
		var r spooling.Report
		err := n.api().Do(n.t.Context(), http.MethodGet, "/cluster/spools", nil, &r)
		return errors.Join(err, errorUnless(slices.Contains(r.Missing, stateShard), "the shard has a leader"))
	})
	eventually(n.t, func() error {
		a, err := callOnce(n.t.Context(), net.JoinHostPort(n.host(), strconv.Itoa(port)), protocol.ReqSendMessage, []byte("click"), "producerGroup", "shop",
			"topic", spoolTopic, "defaultTopic", "none", "defaultTopicQueueNums", 1, "queueId", 0, "sysFlag", 0, "bornTimestamp", 1, "flag", 0)
		if err == nil && a.Code != protocol.RespSlaveNotAvailable {
			err = errors.New(a.Remark)
		}
		return err
	})
}

// resendRefused returns a message that its topic has refused from a spool.
func (n *node) resendRefused() {
	eventually(n.t, func() error {
		return errorUnless(n.countLetters(letters.SpoolGroup) == 1, "nothing is in "+spooled.RefusedTopic)
	})
	n.runOwn("", "dead-letter", "resend", "--group", letters.SpoolGroup, "--from=earliest", "--yes")
}
