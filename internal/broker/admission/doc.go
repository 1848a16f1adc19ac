// Package admission decides whether an identity may perform an action on a resource. Every such decision is made by [Check].
//
// Storing messages requires the result of [CheckSend], which adds the rate limits to Check. Delivering messages requires the result of
// [CheckRead], which gives access to the read gates (rate limits and circuit breakers). Code that skips these checks therefore does not
// compile. Both checks apply to the topic and group that a message belongs to, even while another topic, such as a retry topic, stores the
// message: see [OwnerOf].
//
// The broker's other operations call Check with the identity of their caller. The administration code in internal/usecases calls Check
// through the method Admit of broker.Broker. To add a kind of restriction, add a rule to Check. To add an operation, choose an [Action], or
// add one to the table in action.go.
//
// Check applies the table of roles, the setting classic-admin-from (the addresses that may administer without a login), and the rules and
// grants of an authenticated user. If topics and groups need approval (a "controlled environment"), Check also requires that approval. Each
// shard keeps these tables in memory, and copies them from the control shard, which stores the cluster's metadata. A user's rules are
// indexed at first use, and an event loop caches what an access key may send and receive until a table changes.
//
// Each protocol has one table that gives the action and resource of each request, and says whether the request may be repeated. A request
// that names a message by its position in the log is checked again with the topic of that message.
//
// A node that forwards a request includes the caller's whole identity, so the shard's leader decides. Frames of RocketMQ's classic protocol
// are forwarded unchanged, and the leader verifies the signature of each. The node that has the client's connection verifies signatures
// only until the first valid one, and on the client's heartbeat, which the node replays to a new leader.
//
// The secret of an access key is stored as the inner and outer states of HMAC-SHA1 after they have hashed the secret's block. This hides
// the secret without an encryption key, which every data folder and backup would also have to contain. It also saves hashing two blocks for
// each signature.
package admission
