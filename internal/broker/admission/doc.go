// Package admission decides whether an identity may perform an action on a resource. Every such decision is made by [Check].
//
// Storing messages requires the result of [CheckSend], which adds the rate limits to Check. Delivering messages requires the result of
// [CheckRead], which gives access to the read gates (rate limits and circuit breakers). Code that skips these checks therefore does not
// compile. Both checks apply to the owner of a message: see [OwnerOf].
//
// The broker's other operations call Check with the identity of their caller. Administrative use cases call it through Broker.Admit. To add
// a kind of restriction, add a rule to Check. To add an operation, choose an [Action], or add one to the table in action.go.
//
// Check applies the table of roles, the setting classic-admin-from, the rules and grants of an authenticated user, and the permits of a
// controlled environment. Each shard copies these tables from the control shard and keeps them in memory. A user's rules are indexed at
// first use, and an event loop caches what a key may send and receive until a table changes.
//
// Each protocol has one table that gives the action and resource of each request, and says whether the request may be repeated. A request
// that names a message by its position is checked again with the topic of that message.
//
// Nodes forward the whole identity, so the leader decides. Classic frames are forwarded unchanged, and the leader verifies the signature of
// each. The node that has the connection verifies signatures only until the client has signed in, and for the heartbeat that it replays to
// a new leader.
//
// A key is stored as the inner and outer states of HMAC-SHA1 after they have hashed the secret's block. This hides the secret without an
// encryption key, which every data folder and backup would also have to contain. It also saves hashing two blocks for each signature.
package admission
