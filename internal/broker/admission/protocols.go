package admission

// The names of the protocols, as identities carry them between nodes.
const (
	Classic    = "remoting"
	GRPC       = "grpc"
	Kafka      = "kafka"
	AMQP       = "amqp"
	STOMP      = "stomp"
	HTTP       = "http"       // the API and the console
	Monitoring = "monitoring" // the pages beside the metrics, for a caller without credentials
	Binding    = "binding"    // a binding or a dead-letter exchange
	Delay      = "delay"      // a delayed exchange, with the rate limits of the publisher

	// Server is the server itself. The names after it are those of its tasks, which the audit trail shows.
	Server      = "server"
	Rebalance   = "rebalance"
	Resize      = "resize"
	Approval    = "approval"
	ClusterTask = "cluster"
)

// Traits are the ways in which the broker treats the clients of a protocol differently. It never compares a protocol's name.
// The zero value is a protocol whose anonymous clients may only produce and consume.
type Traits struct {
	// Title is shown beside a client's version, unless it is empty.
	Title string
	// Internal means that a caller without an address is the server itself, and is not authenticated.
	Internal bool
	// RequiresRole means that producers and consumers need a role too, unless they have a key. Rules apply to a key in every mode.
	RequiresRole bool
	// AdministersByAddress admits administration without a login from loopback and classic-admin-from, unless authentication is required.
	AdministersByAddress bool
	// ServesTools means that administrative tools use the requests of producers and consumers.
	ServesTools bool

	// Memberless means that consumers receive without joining their group. One that joins is only listed: it gets no queues, answers no
	// questions, and creates neither the group nor its retry topic.
	Memberless bool
	// Coordinated means that groups have a coordinator of the protocol's own. Fetches name no group, members answer no questions, and they
	// cannot share a group with the members of other protocols.
	Coordinated bool
	// PopsOnly means that members pop all queues, and take no part in the division of queues. A receive is refused while other members pull the topic.
	PopsOnly bool
	// SpreadsCalls means that one client may use several connections and nodes. It may repeat a receive whose answer it has lost.
	SpreadsCalls bool
	// FollowsFIFOTopics means that a new group gets topics of type FIFO in order.
	FollowsFIFOTopics bool
	// ChecksMessageTypes means that a message must have the type of its topic, whatever check-message-types says.
	ChecksMessageTypes bool
	// CountsPartitions means that a topic which is created on first use gets default-queues queues in all shards together, not in each.
	CountsPartitions bool
	// Vouches means that the server itself writes the properties of the caller's messages, so that they may have those which consumers trust.
	Vouches bool
	// Declares means that clients make and delete topics, groups and bindings as their routine work.
	Declares bool
	// Postpones means that the caller may send to [DelayedTopic], because it has checked the right to the message's exchange.
	Postpones bool
}

type knownProtocol struct {
	name   string
	traits Traits
}

// protocols is searched for each request, so the busiest come first.
var protocols = []knownProtocol{
	{Classic, Traits{AdministersByAddress: true, ServesTools: true}},
	{GRPC, Traits{Title: "gRPC", PopsOnly: true, SpreadsCalls: true, FollowsFIFOTopics: true, ChecksMessageTypes: true}},
	{Kafka, Traits{Title: "Kafka", AdministersByAddress: true, Coordinated: true, CountsPartitions: true}},
	{AMQP, Traits{Title: "AMQP", Memberless: true, Vouches: true, Declares: true}},
	{STOMP, Traits{Title: "STOMP", Memberless: true, Vouches: true, Declares: true}},
	{HTTP, Traits{RequiresRole: true, Memberless: true}},
	{Monitoring, Traits{AdministersByAddress: true}},
	{Binding, Traits{ChecksMessageTypes: true, Vouches: true}},
	{Delay, Traits{Postpones: true, Vouches: true}},
	{Server, Traits{Internal: true}},
	{Rebalance, Traits{Internal: true}},
	{Resize, Traits{Internal: true}},
	{Approval, Traits{Internal: true}},
	{ClusterTask, Traits{Internal: true}},
}

// unknownProtocol is what TraitsOf returns for a name that is not declared. [Check] refuses such a caller.
var unknownProtocol Traits

// DeclareProtocol adds a protocol. It may only be called while the program is initialized.
func DeclareProtocol(name string, t Traits) {
	if name == "" || TraitsOf(name) != &unknownProtocol {
		panic("admission: the name of a protocol is empty or taken: " + name)
	}
	protocols = append(protocols, knownProtocol{name, t})
}

// TraitsOf returns the traits of a protocol, which must not be changed. An unknown protocol has none.
func TraitsOf(protocol string) *Traits {
	for i := range protocols {
		if protocols[i].name == protocol {
			return &protocols[i].traits
		}
	}
	return &unknownProtocol
}

// Traits returns the traits of the identity's protocol.
func (id *Identity) Traits() *Traits { return TraitsOf(id.Protocol) }
