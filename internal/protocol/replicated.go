package protocol

// What the nodes of a MetaQ cluster tell our own client. Others ignore it.
const (
	// FieldReplicated, in the answer with a route, names a broker that moves to another address within seconds when its node fails.
	FieldReplicated = "metaqReplicated"
	// RemarkNoLeader begins the remark of a node that cannot serve, and has changed nothing. Another one may.
	RemarkNoLeader = "this node reaches no leader"
)
