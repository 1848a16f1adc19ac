package admission

// Action is what a request does.
type Action uint8

// The actions. The zero value is none, and is always refused.
const (
	Public Action = iota + 1 // sign in, read the version and the API's description

	Send    // send, reply, and end or recall one's own messages
	Consume // pull, receive, acknowledge, commit, lock queues
	Connect // send heartbeats, unregister
	Lookup  // read what client libraries need: routes, bounds of queues, single messages

	Use    // resolve a topic, group or producer group for a request that was admitted; asked again after the request has waited
	Define // add a topic or group to the catalog for a request that was admitted

	View          // read anything else; dry runs of resets and resends
	InspectClient // ask a connected consumer what it is doing
	Create        // a topic or group
	Change        // a topic or group
	Delete        // a topic or group
	ChangeOffsets // reset, clone, delete
	Redeliver     // resend dead letters, have a consumer process a message
	Intervene     // end or resume a transaction, or recall a delayed message, in place of the producer
	Operate       // change nodes, leaders and routes; clean up the log
	RecoverShard  // may give up acknowledged messages
	Configure     // settings and the environment

	Apply           // for a topic or group; renew, transfer or end one's own application
	Review          // approve or reject applications, and act on those of others
	HandleAlarm     // take alarms, set rules and silences, test a receiver
	ChangeReceivers // of alarms

	ManageUsers   // add and remove users, set roles, see the e-mail addresses and tokens of others
	ChangeAccount // e-mail address, password, sessions and tokens
	CreateToken   // the resource's name is the token's scope
)

// requirement is a row of the role table.
type requirement struct {
	role Role // the least role
	// These replace role if they are set.
	anonymous  Role // for a caller without a user name, which has a role only while the server has no users
	owner      Role // for the owner of the resource
	ownerToken Role // for the owner, if authenticated by a token

	client bool // producers and consumers need the action, so it is open to protocols without roles
	open   bool // the action needs no role
}

// requirements is the role table. docs/access.md describes it.
var requirements = [...]requirement{
	Public: {open: true},
	Use:    {open: true},
	Define: {open: true},

	Send:    {role: Developer, anonymous: Viewer, client: true},
	Consume: {role: Developer, anonymous: Viewer, client: true},
	Connect: {role: Developer, anonymous: Viewer, client: true},
	Lookup:  {role: Viewer, client: true},

	View:          {role: Viewer},
	InspectClient: {role: Developer},
	Create:        {role: Developer},
	Change:        {role: Operator},
	Delete:        {role: Operator},
	ChangeOffsets: {role: Operator},
	Redeliver:     {role: Operator},
	Intervene:     {role: Operator},
	Operate:       {role: Operator},
	RecoverShard:  {role: Administrator},
	Configure:     {role: Administrator},

	Apply:           {role: Developer},
	Review:          {role: Operator},
	HandleAlarm:     {role: Operator, owner: Developer},
	ChangeReceivers: {role: Operator},

	ManageUsers:   {role: Administrator},
	ChangeAccount: {role: Administrator, owner: Viewer, ownerToken: Developer},
	CreateToken:   {role: Viewer}, // and the token's scope
}

// Administrative reports whether producers and consumers can do without the action.
func (a Action) Administrative() bool { return !requirements[a].client && !requirements[a].open }
