package torture

import (
	"context"
	"slices"
	"strings"
)

// A feature is a part of the workload. It has one of the functions produce, consume, manage, operate and change.
type feature struct {
	name string
	// protocols are those that the feature can use; nil means that it needs no choice.
	protocols []protocol
	// rare leaves a feature to fewer seeds, because it is slow or excuses much.
	rare bool
	// java says that the feature needs [Options.Java].
	java bool
	// kafka says that the feature uses Kafka's protocol.
	kafka bool
	// queues says that it uses AMQP or STOMP. Each fan-out has such features, also if the seed does not.
	queues bool
	// setUp, if set, runs before all else, and says whether it has succeeded.
	setUp func(*actor) bool

	// produce sends a few messages. It is called repeatedly for each topic that has the feature.
	produce func(*actor)
	// consume is a member of a group until ctx ends.
	consume func(ctx context.Context, a *actor) error
	// group describes the group of those members.
	group groupKind
	// manage is an operation on a topic or its groups. It is called repeatedly.
	manage func(*actor)
	// operate is an operation on the cluster. It is called repeatedly.
	operate func(*actor)
	// change alters the cluster's nodes or shards. It is scheduled like a fault, and returns when the change is complete.
	change func(*actor)
	// prepare and conclude, if set, run before and after the episode of a change, without faults. prepare returns whether the change is possible.
	// Of a feature that is no change, conclude runs once, at the end of the run.
	prepare  func(*actor) bool
	conclude func(*actor)
	traits   Trait // of the operations

	// check is a rule that only this feature has. It is called for each message of a topic with the feature.
	check func(*checker, *message)
}

// features is sorted by name, so that a seed does not depend on the names of files.
var features []*feature

func register(f feature) {
	features = append(features, &f)
	slices.SortFunc(features, func(a, b *feature) int { return strings.Compare(a.name, b.name) })
}

func (f *feature) needsCluster() bool { return f.traits&(Retires|MovesShards|Survivable) != 0 }

func featureNamed(name string) *feature {
	return features[slices.IndexFunc(features, func(f *feature) bool { return f.name == name })]
}

// protocol is a way to reach the cluster.
type protocol string

const overClassic, overGRPC, overHTTP protocol = "classic", "gRPC", "HTTP"

var allProtocols = []protocol{overClassic, overGRPC, overHTTP}

// groupKind is what the manual promises to a kind of consumer.
type groupKind struct {
	ordered   bool // messages with one key are handled in order
	unlocked  bool // its members hold no locks, so a resize does not keep that order
	leased    bool // each message has a receipt
	broadcast bool // each member gets each message
	retries   bool // members read the retry topic, so dead letters can be resent
	resets    bool // members follow a reset
	endless   bool // a failing message never becomes a dead letter
	fifo      bool // the group has the flag orderly
	queue     bool // it is the group of the queue that has the topic's name
	renewed   bool // the server renews a lease until the member ends it

	wants func(*message) bool // the messages that the group has to get; nil: all
}
