// Package admission implements authorization: it decides whether a caller (an identity) may perform an action on a resource, such as a
// topic or a group. Every such decision is made by [Check].
//
// The functions that store messages take the result of [CheckSend] as an argument; CheckSend applies Check and the rate limits. The
// functions that deliver messages take the result of [CheckRead], through which they consult the consumers' rate limits and circuit
// breakers. Code that skips these checks therefore does not compile. Both checks apply to the topic and group that a message belongs to,
// even while another topic, such as a retry topic, stores the message: see [OwnerOf].
//
// The broker's other operations call Check with the identity of their caller. The administration code in internal/usecases calls Check
// through the method Admit of broker.Broker. To add a kind of restriction, add a rule to Check. To add an operation, choose an [Action], or
// add one to the table in action.go.
//
// Check considers the caller's role, the setting classic-admin-from (the addresses that may administer without a login), an authenticated
// user's access rules, and the user's grants (the rights to topics and groups that the user has had approved). If topics and groups need
// approval (a "controlled environment"), Check also requires that approval. Each shard keeps the tables of users, rules and approvals in
// memory, and copies them from the control shard, which stores the cluster's metadata. A user's rules are indexed at first use, and each
// network event loop caches the topics and groups that an access key may use, until one of the tables changes.
//
// Each protocol has one table that gives the action and resource of each request, and says whether the request is safe to retry. A request
// that names a message by its position in the log is checked again with the topic of that message.
//
// A node that forwards a request to a shard's leader includes the caller's whole identity, and the leader makes the decision. Requests of
// RocketMQ's classic protocol are forwarded unchanged, and the leader verifies the signature of each. The node that has the client's
// connection verifies signatures only until one is valid. After that, the node verifies only the client's heartbeats, because it resends
// the last heartbeat when the leader changes.
//
// The secret of an access key is not stored in plain text. The inner and the outer hash of HMAC-SHA1 each begin with a block that is
// derived from the secret, and only the two hash states after that block are stored. This hides the secret without an encryption key, which
// every data folder and backup would also have to contain. It also saves hashing two blocks for each signature.
package admission
