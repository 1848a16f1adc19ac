package guards

import (
	"slices"
	"strings"
	"testing"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	// carrier is a topic and a group that every user may use, and that no guard protects.
	carrier   = "carrier"
	invisible = time.Hour
)

func now() int64 { return time.Now().UnixMilli() }

// trait is what exemptions go by.
type trait uint32

const (
	// Each way has one of these.
	stores    trait = 1 << iota // a new message
	delivers                    // to a group
	shows                       // to a person or a tool
	settles                     // a client acknowledges, commits, recalls or gives back
	moves                       // an operator resets, resends or decides
	copies                      // a shard's data
	forwards                    // a binding takes messages out of the topic
	declares                    // a client creates or deletes a queue
	withholds                   // a paused binding stores a copy as its dead letter

	namesGroup   // the request, or the topic that it reads, is about the cell's group
	ofGroup      // its message is a dead letter
	ofCluster    // it needs a right to the cluster
	followsRoute // it is an ordinary classic send
	drains       // it stores together with an acknowledgement
	peeks        // it takes no message
	waits        // for messages
	uncounted    // it waits without the shard's gauge counting it
	overGRPC
	overKafka
	overAMQP
	overSTOMP
	byKafkaConsumer // whose fetches name no group, so that its joins and commits are judged in their place
	reports         // it says why a message has failed
	routes          // it has bindings, for which the cell gets a second topic
	binds           // its binding is created under the guard
	ofQueue         // its binding or dead-letter exchange is declared by a client
	namesExchange
	publishes // through another user's binding
	creates   // a topic and a group
)

// right is what the manual says that a way needs.
type right struct {
	name  string
	role  admission.Role
	verbs []string // on the cell's topic, group and exchange
	more  []admission.Rule
}

func allow(resource string, verbs ...string) admission.Rule {
	return admission.Rule{Resource: resource, Actions: verbs}
}

var (
	publish            = right{"publish", admission.Developer, []string{"Pub"}, nil}
	subscribe          = right{"subscribe", admission.Developer, []string{"Sub"}, nil}
	transform          = right{"transform", admission.Developer, []string{"Pub", "Sub"}, nil}
	forward            = right{"forward", admission.Developer, []string{"Pub", "Sub"}, []admission.Rule{allow("Topic:"+carrier+"-*", "Pub", "Sub")}}
	deadLetter         = right{"dead-letter", admission.Developer, []string{"Pub"}, []admission.Rule{allow("Topic:"+carrier+"-*", "Sub"), allow("Group:"+carrier+"-*", "Sub")}}
	look               = right{"look", admission.Developer, []string{"Sub"}, nil}
	redeliver          = right{"redeliver", admission.Operator, []string{"Sub"}, nil}
	update             = right{"update", admission.Operator, []string{"Update"}, nil}
	remove             = right{"remove", admission.Operator, []string{"Delete"}, nil}
	subscribeAndRemove = right{"subscribe-remove", admission.Operator, []string{"Sub", "Delete"}, nil}
	updateAndRemove    = right{"update-remove", admission.Operator, []string{"Update", "Delete"}, nil}
	inspectAndUpdate   = right{"get-update", admission.Operator, []string{"Get", "Update"}, nil}
	updateAll          = right{"update-all", admission.Operator, []string{"Update"}, []admission.Rule{allow("Topic:*", "Update")}}
	operate            = right{"operate", admission.Operator, []string{"Get"}, []admission.Rule{allow("Cluster:*", "Update")}}
	readWaiting        = right{"read-waiting", admission.Developer, []string{"Sub"}, []admission.Rule{allow("Topic:"+message.TopicTimer, "Sub"), allow("Topic:"+message.TopicHalf, "Sub")}}
)

// way is a row of the matrix.
type way struct {
	entry   string // in the table of its protocol
	variant string
	traits  trait
	needs   right
	prepare func(*cell)
	act     func(*cell) (answer string, refusal error)
	effect  func(*cell) bool // reports whether the request has done its work; nil: the usual effect of its traits
}

func (w *way) String() string { return strings.TrimSpace(w.entry + " " + w.variant) }

func (w *way) with(variant string, effect func(*cell) bool) *way {
	w.variant, w.effect = variant, effect
	return w
}

func (w *way) tookEffect(c *cell) bool {
	switch {
	case w.effect != nil:
		return w.effect(c)
	case w.traits&stores != 0:
		return isStored(c)
	case w.traits&(delivers|shows) != 0:
		return isShown(c)
	}
	return succeeded(c)
}

var ways = slices.Concat(classicStores(), classicReads(), classicSettles(), classicMoves(), httpMessaging(), httpShows(), httpMoves(), httpCopies(), grpcWays(), kafkaWays(),
	routingWays(), amqpWays(), stompWays(), delayWays())

// messageActions are the actions with which a request can store, read, acknowledge or move a message.
var messageActions = []admission.Action{
	admission.Send, admission.Consume, admission.Commit, admission.ReadMessages, admission.Browse, admission.Redeliver, admission.ChangeOffsets,
	admission.Intervene, admission.BackUp, admission.Bind,
}

// noMessages are the entries with such an action, and the gRPC methods, that do none of that.
var noMessages = []string{
	classicEntry(protocol.ReqNotification), classicEntry(protocol.ReqQueryAssignment), classicEntry(protocol.ReqLockBatchMq), classicEntry(protocol.ReqUnlockBatchMq),
	"HTTP GET /traces/{id}", "HTTP DELETE /resends/{id}", "HTTP POST /branches/{shard}/{xid}/forget", "HTTP POST /backups/cut",
	"HTTP POST /backups/release",
	"gRPC QueryRoute", "gRPC QueryAssignment", "gRPC Heartbeat", "gRPC Telemetry", "gRPC NotifyClientTermination", "gRPC GetOffset", "gRPC QueryOffset",
}

// entries returns the entries of all protocols, each with whether it needs a row or a place in noMessages.
func entries(t *testing.T) map[string]bool {
	all := map[string]bool{}
	for code := range int32(1 << 18) {
		if rule := codes.RuleOf(code); rule.Action != 0 {
			all[classicEntry(code)] = slices.Contains(messageActions, rule.Action)
		}
	}
	for route, action := range httpapi.Actions() {
		all["HTTP "+route] = slices.Contains(messageActions, action)
	}
	for _, m := range v2.MessagingService_ServiceDesc.Methods {
		all["gRPC "+m.MethodName] = true
	}
	for _, s := range v2.MessagingService_ServiceDesc.Streams {
		all["gRPC "+s.StreamName] = true
	}
	for key := range kafkaRequests(t) {
		all[kafkaEntry(key)] = true
	}
	for _, id := range amqpMethods() {
		all[amqpEntry(id)] = true
	}
	for _, command := range frame.ClientCommands {
		all[stompEntry(command)] = true
	}
	return all
}

func TestEveryWayHasARow(t *testing.T) {
	all, known := entries(t), slices.Concat(noMessages, kafkaNoMessages(), amqpNoMessages(), stompNoMessages)
	for _, w := range ways {
		known = append(known, w.entry)
	}
	for _, entry := range known {
		require.Contains(t, all, entry, "no protocol has this entry")
	}
	for entry, needed := range all {
		require.True(t, !needed || slices.Contains(known, entry), "%s needs a row in the matrix, or a place in noMessages", entry)
	}
}
