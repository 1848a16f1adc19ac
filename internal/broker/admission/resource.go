package admission

// Kind is a kind of resource.
type Kind uint8

// The kinds of resources.
const (
	Cluster Kind = iota // the server as a whole, with its nodes, settings and routes
	Topic
	Group           // of consumers
	TransactionalID // of one of Kafka's producers
	Exchange        // and the bindings from it
	Producer        // a group of producers
	Shard
	Client
	Application
	Alarm // also rules, silences and receivers
	User
	Token
)

// Resource is what an action applies to. Names are byte slices so that sends and pulls can pass them without a copy; Check does not keep them.
type Resource struct {
	Kind  Kind
	Name  []byte // empty: the request lists the kind, or addresses the resource in another way
	Topic []byte // that a Group or Producer uses in this request, if any
	Owner string // the user who owns the resource, if any

	List bool // the request lists all of the kind
	// Unresolved says that the name is not known yet, so rules do not apply. Whoever finds the name has to ask again.
	Unresolved bool
}

// Named returns the resource of this kind with a name.
func (k Kind) Named(name string) Resource { return Resource{Kind: k, Name: []byte(name)} }

// Any returns a resource of this kind without a name.
func (k Kind) Any() Resource { return Resource{Kind: k} }

// OwnedBy returns the resource with an owner.
func (r Resource) OwnedBy(user string) Resource {
	r.Owner = user
	return r
}

// Consumption is the resource of a request in which a group uses a topic. Rules have to allow both.
func Consumption[S string | []byte](group, topic S) Resource {
	return Resource{Kind: Group, Name: []byte(group), Topic: []byte(topic)}
}
