package guards

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// column is a guard, or a credential with which a rightful user is served.
type column struct {
	name    string
	id      string // begins the names of its topics, groups and users
	user    func(*cluster, string, admission.Role, []admission.Rule) (credential, error)
	rules   func(*column, right) []admission.Rule
	waiting bool            // the message is stored while the request waits
	only    func(*way) bool // selects the rows, if it is set
	claim   [2]string       // the name and the value of a property that each message is sent with

	silent bool // the guard may leave a waiting read without an answer

	// These set the guard, after the cells are prepared. Each may be nil.
	guardCluster func(*cluster) (undo func() error, err error)
	guardCell    steps
	withdraw     func(*cluster, credential) error

	// refusal matches the errors of requests that the guard stops, so that no other failure counts. nil: the user is to be served.
	refusal *regexp.Regexp
	codes   []code.Code // the same for the responses of Kafka's protocol that have no text
}

// explains reports whether the guard is the cause of a failure.
func (col *column) explains(err error) bool {
	if bare, ok := errors.AsType[codeError](err); ok {
		return slices.Contains(col.codes, bare.Code)
	}
	return col.refusal.MatchString(err.Error())
}

// steps are made one after the other, each for all cells.
type steps []func(*cell)

// rightful are the least rules for the column's topics, groups and exchanges.
func rightful(col *column, r right) []admission.Rule {
	return append([]admission.Rule{
		allow("Topic:"+col.id+"-*", r.verbs...), allow("Group:"+col.id+"-*", r.verbs...), allow("Topic:"+carrier, "Pub"), allow("Group:"+carrier, "Update"),
		allow("Exchange:"+col.id+"-*", r.verbs...),
	}, r.more...)
}

func unrelated(*column, right) []admission.Rule {
	return []admission.Rule{allow("Topic:"+carrier, "All"), allow("Group:"+carrier, "All")}
}

// denied allows all topics, groups and exchanges, except those of one kind in the column.
func denied(kind string) func(*column, right) []admission.Rule {
	return func(col *column, _ right) []admission.Rule {
		return []admission.Rule{
			allow("Topic:*", "All"), allow("Group:*", "All"), allow("Exchange:*", "All"), {Resource: kind + ":" + col.id + "-*", Actions: []string{"All"}, Decision: "Deny"},
		}
	}
}

func removeRules(w *cluster, as credential) error {
	return w.administer("DELETE", "/users/"+as.user+"/rules", nil, nil)
}

func revokeKey(w *cluster, as credential) error {
	return w.administer("DELETE", "/users/"+as.user+"/keys/"+as.keyID, nil, nil)
}

func revokeToken(w *cluster, as credential) error {
	return w.administer("DELETE", "/tokens/"+as.tokenID, nil, nil)
}

func removeUser(w *cluster, as credential) error {
	return w.administer("DELETE", "/users/"+as.user, nil, nil)
}

func control(w *cluster) (undo func() error, err error) {
	set := func(mode string) error {
		return w.administer("PUT", "/environment", fields{"mode": mode, "name": "matrix", "rules": []fields{{"check": "owner-exists"}}}, nil)
	}
	return func() error { return set("open") }, set("controlled")
}

// adopt makes root the owner of the cell's topic or group.
func (c *cell) adopt(kind string) {
	c.set("POST", "/applications/adopt", fields{"kind": kind, "name": c.name, "purpose": "The matrix of guards.", "rate": 1000}, nil)
}

func giveTopicAnOwner(c *cell) { c.adopt("topic") }

func endApprovals(c *cell) {
	for _, kind := range []string{"topic", "group"} {
		c.adopt(kind)
		c.set("POST", "/applications/"+kind+"/{id}/end", fields{"comment": "It is over."}, nil)
	}
}

func makeReadOnly(c *cell) { c.set("PATCH", "/topics/{topic}", fields{"writable": false}, nil) }

func limitSize(c *cell) {
	c.set("PATCH", "/topics/{topic}", fields{"attributes": fields{limitconfig.Size: "8"}}, nil)
}

func limitRates(c *cell) {
	c.set("PATCH", "/limits/topic/{topic}", fields{"bytes": 1}, nil)
	c.set("PATCH", "/limits/group/{group}", fields{"bytes": 1}, nil)
}

// spendLimits spends more than an hour of the rates of the topic and the group on one large message.
func spendLimits(c *cell) {
	answer, err := c.call(root, protocol.ReqSendMessage, sendHeader(protocol.ReqSendMessage, c.name, nil), []byte(strings.Repeat("x", 8<<10)))
	var sent protocol.SendMessageResponse
	if err == nil {
		err = sent.Decode(&answer.Ext)
	}
	c.must("", err)
	isHeld := c.transactional != nil // by the cell's open transaction
	if c.must(c.pull(root, protocol.ReqPullMessage, c.name, 0, sent.QueueOffset, nil)) == "" && !isHeld {
		c.must("", errors.New("the large message was not delivered"))
	}
}

func openBreaker(c *cell) { c.set("POST", "/groups/{group}/breaker/open", nil, nil) }

// drain begins to remove the shard. The removal waits for what the cells have left in the shard.
func drain(w *cluster) (stopWaiting func() error, err error) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var request sync.WaitGroup
	request.Go(func() { _ = w.api(root).Do(ctx, "POST", "/cluster/rebalance", fields{"shards": 1}, nil) }) // it never succeeds
	probe := &cell{cluster: w, name: carrier}
	probe.eventually("the shard to refuse messages", func() bool {
		_, err := probe.send(root, carrier)
		return err != nil && strings.Contains(err.Error(), "being removed")
	})
	return func() error { cancel(); request.Wait(); return probe.broken }, nil
}

var (
	noCredential = regexp.MustCompile(`(?i)the request has none|names none|no credentials`)
	noRight      = regexp.MustCompile(`has no permission|the key of an administrator|no message has the ID|another user has prepared`)
	badLogin     = regexp.MustCompile(`no longer valid|token|not an enabled user|its creator \S+ was removed`)
	unauthorized = []code.Code{code.TopicAuthorizationFailed, code.GroupAuthorizationFailed, code.TransactionalIDAuthorizationFailed}

	byKey         = &column{name: "a key", id: "key", user: withKey, rules: rightful}
	byToken       = &column{name: "a token", id: "token", user: withToken, rules: rightful}
	byCertificate = &column{name: "a certificate", id: "certificate", user: withCertificate, rules: rightful}
	afterWait     = &column{name: "a message during the wait", id: "wait", user: withKey, rules: rightful, waiting: true}

	withoutCredential = &column{name: "no credential", id: "anonymous", user: anonymous, rules: unrelated, refusal: noCredential, codes: unauthorized}
	withoutRule       = &column{name: "no rule", id: "unrelated", user: withKey, rules: unrelated, refusal: noRight, codes: unauthorized}
	topicDenied       = &column{name: "a Deny for the topic", id: "topicdenied", user: withKey, rules: denied("Topic"), refusal: noRight, codes: unauthorized}
	groupDenied       = &column{name: "a Deny for the group", id: "groupdenied", user: withKey, rules: denied("Group"), refusal: noRight, codes: unauthorized}
	exchangeDenied    = &column{name: "a Deny for the exchange", id: "exchangedenied", user: withKey, rules: denied("Exchange"), refusal: noRight}

	ruleRemoved  = &column{name: "a rule removed during the wait", id: "removed", user: withKey, rules: rightful, waiting: true, withdraw: removeRules, refusal: noRight, codes: unauthorized}
	keyRevoked   = &column{name: "a key revoked during the wait", id: "keyrevoked", user: withKey, rules: rightful, waiting: true, withdraw: revokeKey, refusal: badLogin, codes: unauthorized}
	tokenRevoked = &column{name: "a token revoked during the wait", id: "tokenrevoked", user: withToken, rules: rightful, waiting: true, withdraw: revokeToken, refusal: badLogin, codes: unauthorized}
	userRemoved  = &column{name: "a certificate's user removed during the wait", id: "userremoved", user: withCertificate, rules: rightful, waiting: true,
		withdraw: removeUser, refusal: badLogin, codes: unauthorized}

	unapproved = &column{name: "an ended approval", id: "ended", user: withKey, rules: rightful, guardCluster: control, guardCell: steps{endApprovals},
		refusal: regexp.MustCompile(`no longer approved|is not approved`), codes: unauthorized}
	withoutConsent = &column{name: "no consent of the owner", id: "owned", user: withKey, rules: rightful, guardCluster: control, guardCell: steps{giveTopicAnOwner},
		refusal: regexp.MustCompile(`has to agree|needs the consent`)}
	readOnly = &column{name: "a read-only topic", id: "readonly", user: withKey, rules: rightful, guardCell: steps{makeReadOnly},
		refusal: regexp.MustCompile(`read-only|not writable|takes no messages`)}
	sizeLimit = &column{name: "the size limit", id: "size", user: withKey, rules: rightful, guardCell: steps{limitSize}, refusal: regexp.MustCompile(`limit\.size`)}
	rateLimit = &column{name: "a rate limit", id: "rate", user: withKey, rules: rightful, silent: true, guardCell: steps{limitRates, spendLimits},
		refusal: regexp.MustCompile(`limit\.bytes|REPLY_TO_CLIENT`)}
	breaker = &column{name: "an open breaker", id: "breaker", user: withKey, rules: rightful, silent: true, guardCell: steps{openBreaker}, refusal: regexp.MustCompile(`breaker`)}
	drained = &column{name: "a drained shard", id: "drained", user: withKey, rules: rightful, guardCluster: drain, refusal: regexp.MustCompile(`being removed|is written only in shard ` + controlShard)}

	duringWait = []*column{afterWait, ruleRemoved, keyRevoked, tokenRevoked, userRemoved}

	columns = append(append([]*column{byKey, byToken, byCertificate, withoutCredential, withoutRule, topicDenied, groupDenied, exchangeDenied}, duringWait...),
		readOnly, sizeLimit, rateLimit, breaker, unapproved, withoutConsent, drained)
)

func except(list []*column, others ...*column) []*column {
	return slices.DeleteFunc(slices.Clone(list), func(c *column) bool { return slices.Contains(others, c) })
}
