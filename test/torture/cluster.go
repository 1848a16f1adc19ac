package torture

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Cluster is the environment of a run. Its methods may be called concurrently.
type Cluster interface {
	// Nodes returns the broker addresses of the members.
	Nodes() []string
	// Dial connects a client to an address of a node.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// Faults returns the faults that the environment can inject.
	Faults() []Fault
	// AddNode starts a node with an empty folder in a region, and returns its address.
	AddNode(region string) string
	// RemoveNode discards a node.
	RemoveNode(address string)
	// Restart stops a node with SIGTERM, and starts it again.
	Restart(address string)
	// Kill ends a node with SIGKILL, and keeps it down until start is called.
	Kill(address string) (start func())
	// AllowExit lets a node exit by itself until end is called. At any other time that is a violation.
	AllowExit(address string) (end func())
	// Folder returns the data folder of a node. It is valid until the caller waits for anything.
	Folder(address string) (disk vfs.FS, folder string)
	// Isolate cuts the links between some nodes and the others until heal is called. Clients reach both sides.
	Isolate(addresses []string) (heal func())
	// StartServer starts a single server with a shard of the given name. No fault strikes it.
	StartServer(shard string) (address string, stop func())
}

// Fault is something that happens to a node. Inject returns when the fault is over.
type Fault struct {
	Name   string
	Traits Trait
	Inject func(address string)
	// Shifted returns the sum of the errors that the nodes' clocks were given so far. A fault with [ShiftsClock] needs it.
	Shifted func() time.Duration
}

// Trait is a property of a fault or an operation. Traits decide which of them may overlap, and which promises are suspended meanwhile.
type Trait int

// The traits.
const (
	Kills        Trait = 1 << iota // a process may end without a last sync
	Forgets                        // with async durability, a node loses what it has confirmed
	Exclusive                      // the operator does one such thing at a time
	Retires                        // a voter is gone for good
	MovesShards                    // shards may move to other nodes
	Survivable                     // if nothing else is wrong, the cluster goes on serving
	CutsPower                      // unsynced leases and acknowledgements may be lost, with either durability
	LosesDisk                      // a spool may be lost
	ShiftsClock                    // delays and leases may end early
	MovesKeys                      // order keys may get other queues
	Replays                        // a group gets messages again
	LosesData                      // the end of a log may be lost, and the cluster then announces that
	Forks                          // what is lost comes back by a salvage
	NeedsData                      // an operation that is not repeated after such a loss
	Expires                        // retention deletes messages from then on
	Resizes                        // order keys may get other queues, and keep their order
	SparesNodes                    // a fault of the archive alone
	DropsPackets                   // of clients, whose kernels then pause for up to as long again before they retransmit
	MimicsLoss                     // a single server with async durability cannot tell it from a power cut, and moves members back
)

// MayOverlap reports whether a cluster promises to survive a further fault beside those that have the given traits together.
func (t Trait) MayOverlap(further Trait, async bool) bool {
	both, either := t&further, t|further
	return both&(Exclusive|LosesData) == 0 && either&(LosesData|NeedsData) != LosesData|NeedsData &&
		!(async && (both&Forgets != 0 || either&(Kills|Retires) == Kills|Retires))
}

// The users of a run. The administrator is the cluster's initial user.
const (
	administrator = "root"
	application   = "shop"
	userSecret    = "the key of a test"
)

// HasSingleServer reports whether a seed is played with one server that has no --join.
func HasSingleServer(seed uint64) bool { return seed%5 == 4 }

// NewSettings are those of [Settings] that the last release does not know.
var NewSettings = []string{"amqp-port", "stomp-port"}

// Settings returns the server settings that the workload relies on. Most seeds have a region, so that they can have a standby.
func Settings(seed uint64) map[string]string {
	settings := map[string]string{
		"initial-user": `{"username":"` + administrator + `","password":"` + userSecret + `"}`, "require-authentication": "true",
		"auto-create-topics": "false", "auto-create-groups": "false", "kafka-port": kafkaPort, "max-message-bytes": strconv.Itoa(maxMessageBytes),
		"amqp-port": amqpPort, "stomp-port": stompPort, "check-bytes-per-second": "32MiB", // a round of the scrub takes 16 s
		"message-delay-levels":       "1s 1s 1s 2s 2s 3s 3s 3s 3s 3s 3s 3s 3s 3s 3s 3s 3s 3s",
		"transaction-check-interval": "5s", "transaction-check-max": "1000", "shard-drain-time": "5s", "retention-follower-wait": "5s",
		"kafka-session-timeout": sessionTime.String(), // as the classic members have it, so that a crashed one is gone within the aftermath
	}
	if seed%7 != 0 && !HasSingleServer(seed) {
		settings["region"] = east
	}
	return settings
}
