package admission

// Action is the kind of operation that a request performs, for access control.
type Action uint8

// The actions. The zero value is none, and is always refused.
const (
	Public Action = iota + 1 // sign in, read the version and the API's description

	Route // find the brokers of a topic or of the cluster

	Send         // send, reply, and end or recall one's own messages
	Consume      // pull, receive, acknowledge, lock queues
	Commit       // a group's offsets
	Connect      // send heartbeats, unregister
	Lookup       // read what client libraries need: bounds of queues, configurations
	ReadProgress // read the offsets and members of a group
	ReadMessages // by key or position

	Use    // resolve a topic, group or producer group for a request that was admitted; asked again after the request has waited
	Define // add a topic or group to the catalog for a request that was admitted

	View           // read anything else; dry runs of resets and resends
	Browse         // list, search, follow and download messages
	InspectClient  // ask a connected consumer what it is doing
	Create         // a topic or group
	Change         // a topic or group
	CreateOrChange // a topic or group, by one request of the classic protocol
	Delete         // a topic or group
	ChangeOffsets  // reset, clone, delete
	Bind           // a topic or exchange to a destination; change, pause or remove one's own binding
	Consent        // to a binding that leads to the resource
	Redeliver      // resend dead letters, have a consumer process a message
	Intervene      // end or resume a transaction, or recall a delayed message, on behalf of the producer
	Operate        // change nodes, leaders and routes; clean up the log
	RecoverShard   // may give up acknowledged messages
	Configure      // settings and the environment

	Apply           // for a topic or group; renew, transfer or end one's own application
	Review          // approve or reject applications, and act on those of others
	HandleAlarm     // take alarms, set rules and silences, test a receiver
	ChangeReceivers // of alarms

	ManageUsers    // add and remove users, set roles, see the e-mail addresses and tokens of others
	ManageServices // add and remove services, and change their keys and anybody's rules
	ChangeKeys     // of the resource's owner
	ChangeAccount  // e-mail address, password, sessions and tokens
	CreateToken    // the resource's name is the token's scope

	BackUp // read the logs, with all messages and the stored form of all keys
)

// requirement is a row of the role table.
type requirement struct {
	role Role // the least role
	// These replace role if they are set.
	anonymous  Role // for a caller without a user name, which has a role only while the server has no users
	owner      Role // for the owner of the resource
	ownerToken Role // for the owner, if authenticated by a token

	verbs verbs // a rule has to allow one of them; without any, only administrators' keys may perform an action that is not a client's

	client    bool // producers and consumers need the action, so it is open to protocols without roles
	messaging bool // where authentication is required, a role is not enough
	messages  bool // the action stores or shows messages, so a wildcard does not cover topics that contain other topics' messages
	open      bool // the action needs no role and no credentials
}

// requirements is the role table. docs/reference/access.md describes it, and docs/reference/security.md the verbs.
var requirements = [...]requirement{
	Public: {open: true},
	Route:  {open: true},
	Use:    {open: true},
	Define: {open: true},

	Send:         {role: Developer, anonymous: Viewer, verbs: pub, client: true, messaging: true, messages: true},
	Consume:      {role: Developer, anonymous: Viewer, verbs: sub, client: true, messaging: true, messages: true},
	Commit:       {role: Developer, anonymous: Viewer, verbs: sub | update, client: true, messaging: true},
	Connect:      {role: Developer, anonymous: Viewer, client: true},
	Lookup:       {role: Viewer, verbs: pub | sub | get, client: true},
	ReadProgress: {role: Viewer, verbs: sub | get, client: true},
	ReadMessages: {role: Viewer, verbs: sub | get, client: true, messages: true},

	View:           {role: Viewer, verbs: get},
	Browse:         {role: Viewer, verbs: sub | get, messages: true},
	InspectClient:  {role: Developer, verbs: get},
	Create:         {role: Developer, verbs: create},
	Change:         {role: Operator, verbs: update},
	CreateOrChange: {role: Operator, verbs: create},
	Delete:         {role: Operator, verbs: remove},
	ChangeOffsets:  {role: Operator, verbs: update},
	Bind:           {role: Developer, verbs: sub, messages: true},
	Consent:        {role: Administrator, owner: Developer},
	Redeliver:      {role: Operator, verbs: sub | update},
	Intervene:      {role: Operator, verbs: update},
	Operate:        {role: Operator, verbs: update},
	RecoverShard:   {role: Administrator},
	Configure:      {role: Administrator, verbs: update},

	Apply:           {role: Developer},
	Review:          {role: Operator},
	HandleAlarm:     {role: Operator, owner: Developer},
	ChangeReceivers: {role: Operator},

	ManageUsers:    {role: Administrator},
	ManageServices: {role: Administrator, verbs: update},
	ChangeKeys:     {role: Administrator, owner: Developer, ownerToken: Administrator, verbs: update},
	ChangeAccount:  {role: Administrator, owner: Viewer, ownerToken: Developer},
	CreateToken:    {role: Viewer}, // and the token's scope

	BackUp: {role: Administrator},
}

// Administrative reports whether producers and consumers can do without the action.
func (a Action) Administrative() bool { return !requirements[a].client && !requirements[a].open }
