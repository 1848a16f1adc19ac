package classic_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	tables "github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// allow gives a user, whose secret is its name, exactly these rules: ACTIONS@RESOURCE.
func (r *rig) allow(user string, rules ...string) {
	key := protocol.NewSigningKey(user)
	p := admission.Principal{Role: admission.Service, Keys: []admission.Key{{ID: "k", Signing: key[:]}}}
	for _, rule := range rules {
		actions, resource, _ := strings.Cut(rule, "@")
		p.Rules = append(p.Rules, admission.Rule{Policy: admission.Custom, Resource: resource, Actions: strings.Split(actions, ","), Decision: admission.Allow})
	}
	require.NoError(r.t, r.b.Records.Write(r.t.Context(), tables.Table[admission.Principal](admission.Principals).Put(user, p)))
}

// user is a client of a new user.
func (r *rig) user(t *testing.T, name string, rules ...string) *client {
	r.allow(name, rules...)
	c := r.client(t)
	c.access = protocol.Credentials{AccessKey: name, SecretKey: name}
	return c
}

func requiringAuthentication(c *broker.Config) {
	quickChecks(c)
	c.Authentication = config.AuthenticationRequired
}

// securedRig requires authentication, and has the topics Own and Secret.
func securedRig(t *testing.T) (r *rig, root *client) {
	r = start(t, rigOptions{config: requiringAuthentication})
	root = r.user(t, "root", "All@*")
	root.makeTopic("Own", 1)
	root.makeTopic("Secret", 1)
	return r, root
}

func requireDenied(t *testing.T, a *protocol.Command, text string) {
	t.Helper()
	require.EqualValues(t, protocol.RespNoPermission, a.Code, a.Remark)
	require.Contains(t, a.Remark, text)
}

func TestC185EachRequestOfAConnectionHasItsOwnCredentials(t *testing.T) {
	everyWay(t, rigOptions{config: requiringAuthentication}, func(t *testing.T, r *rig, c *client) {
		r.allow("shop", "Pub@Topic:T")
		r.allow("other")
		send := func(accessKey, secret string) *protocol.Command {
			c.access = protocol.Credentials{AccessKey: accessKey, SecretKey: secret}
			return c.send("T", 0, "x", props("KEYS", "ü\""))
		}
		require.Zero(t, send("SHOP", "shop").Code)
		requireDenied(t, send("", ""), "requires credentials")
		requireDenied(t, send("other", "other"), `User:other has no permission to Pub on "Topic:T"`)
		wrong := send("shop", "other")
		requireDenied(t, wrong, "is wrong")
		require.Equal(t, wrong.Remark, send("nobody", "x").Remark, "the answer must not tell which users exist")
		require.Zero(t, send("shop", "shop").Code)

		c.access = protocol.Credentials{}
		requireDenied(t, c.send("T", 0, strings.Repeat("x", 1<<20), ""), "requires credentials")
		r.configure(func(c *broker.Config) { c.Authentication = config.AuthenticationObserved })
		require.Zero(t, send("shop", "wrong").Code)
		denial := r.b.Denials()[0]
		require.Equal(t, "shop", denial.User)
		require.False(t, denial.Enforced)
		c.access.SecurityToken = protocol.EnforceKey
		require.NoError(t, r.b.Records.Write(t.Context(), tables.Table[admission.Policy](admission.Policies).Put("access", admission.Policy{Secured: true})))
		requireDenied(t, c.send("T", 0, "x", ""), "is wrong")
	})
}

func TestC186APositionOrADecoyNameGivesNoAccess(t *testing.T) {
	r, root := securedRig(t)
	secret := root.sent(root.send("Secret", 0, "secret", "")).position
	own := root.sent(root.send("Own", 0, "own", "")).position
	c := r.user(t, "shop", "All@Topic:Own", "All@Group:G")
	c.join("me", "G", "Own")
	c.ok(protocol.ReqViewMessageById, ext{"offset": own}, nil)
	c.ok(protocol.ReqConsumerSendMsgBack, backFields("G", message.Position(own), 1, nil), nil)
	c.makeGroup("G", nil)
	id := string(message.AppendOffsetID(nil, storeHost, message.Position(secret)))
	for name, a := range map[string]*protocol.Command{
		"view":      c.call(protocol.ReqViewMessageById, ext{"offset": secret, "topic": "Own"}, nil),
		"send back": c.call(protocol.ReqConsumerSendMsgBack, backFields("G", message.Position(secret), 1, ext{"originTopic": "Own"}), nil),
		"directly":  c.call(protocol.ReqConsumeMessageDirectly, ext{"consumerGroup": "G", "clientId": "me", "msgId": id}, nil),
		"query":     c.call(protocol.ReqQueryMessage, ext{"topic": "Secret", "group": "G", "key": "k", "maxNum": 1, "beginTimestamp": 0, "endTimestamp": 1}, nil),
		"list":      c.call(protocol.ReqGetAllTopicConfig, ext{"topic": "Own"}, nil),
		"delete":    c.call(protocol.ReqDeleteSubscriptiongroup, ext{"consumerGroup": "G", "groupName": "H"}, nil),
		"clone":     c.call(protocol.ReqCloneGroupOffset, ext{"srcGroup": "G", "destGroup": "H", "topic": "Own"}, nil),
		"group":     c.call(protocol.ReqUpdateAndCreateSubscriptiongroup, ext{"group": "G"}, []byte(`{"groupName":"H"}`)),
		"topics":    c.call(protocol.ReqUpdateAndCreateTopicList, ext{"topic": "Own"}, []byte(`{"topicConfigList":[{"topicName":"Own"},{"topicName":"Secret"}]}`)),
		"mode":      c.call(protocol.ReqSetMessageRequestMode, nil, []byte(`{"topic":"Own","consumerGroup":"H","mode":"POP"}`)),
		"lock":      c.call(protocol.ReqLockBatchMq, nil, []byte(`{"consumerGroup":"G","clientId":"me","mqSet":[{"topic":"Secret","queueId":0}]}`)),
		"lite pull": c.call(protocol.ReqLitePullMessage, pullFields("G", "Secret", 0, 0, nil), nil),
		"queues":    c.call(protocol.ReqPullQueues, pullFields("G", "Secret", 0, 0, nil), new(protocol.QueuePull).Append(nil)),
		"peek":      c.call(protocol.ReqPeekMessage, popFields("G", "Secret", nil), nil),
		"resume":    c.call(protocol.ReqResumeCheckHalfMessage, ext{"topic": "Own", "msgId": id}, nil),
		"evict":     c.call(protocol.ReqUnregisterClient, ext{"clientID": "another", "consumerGroup": "H"}, nil),
	} {
		require.EqualValues(t, protocol.RespNoPermission, a.Code, "%s: %s", name, a.Remark)
	}
}

func TestOnlyPublishersOfTheRealTopicDecideATransaction(t *testing.T) {
	r, _ := securedRig(t)
	sender, stranger := r.user(t, "shop", "Pub@Topic:Secret"), r.user(t, "stranger", "Pub@Topic:Own")
	stranger.produce("a stranger", "PG")
	h := sender.half("Secret", 0, "secret", "K")
	sender.close()
	requireDenied(t, stranger.end(h, commitIt, ext{"topic": "Own"}), "Topic:Secret")
	requireDenied(t, stranger.end(h, rollItBack, nil), "Topic:Secret")
	colleague := r.user(t, "colleague", "Pub@Topic:Secret")
	colleague.produce("b colleague", "PG")
	for range 3 { // the producers of a group take turns
		wait(t, colleague.checks)
	}
	require.Empty(t, stranger.checks)
	require.Zero(t, colleague.end(h, commitIt, ext{"topic": message.TopicHalf, "fromTransactionCheck": true}).Code)
}

func TestAWithdrawnRightEndsWaitsAndMemberships(t *testing.T) {
	r, root := securedRig(t)
	c := r.user(t, "shop", "Sub@Topic:Own", "Sub@Group:*")
	root.makeGroup("P", nil)
	beat := heartbeat("me", consumer("G", subscription("Own", "*", 1)), consumer("H", subscription("Own", "*", 1)))
	c.beat(beat)
	pull, pop := c.pullLater("G", "Own", 0, 0, nil), c.later(protocol.ReqPopMessage, popFields("P", "Own", ext{"pollTime": time.Minute.Milliseconds()}), nil)
	c.beat(beat) // both wait now
	r.allow("shop", "Sub@Topic:Own", "Sub@Group:H")
	root.mustSend("Own", 0, "x", "")
	requireDenied(t, wait(t, pull), "Group:G")
	requireDenied(t, wait(t, pop), "Group:P")
	requireDenied(t, c.call(protocol.ReqHeartBeat, nil, protocol.AppendJSON(nil, &beat)), "Group:G")
	eventually(t, func() bool { return r.b.Clients.Size("G") == 0 }, "the client has left the group")
	require.Equal(t, 1, r.b.Clients.Size("H"))
}

func TestAWaitWithOutdatedCredentialsEndsWithoutARefusal(t *testing.T) {
	r := start(t, rigOptions{config: quickChecks})
	root, c := r.user(t, "root", "All@*"), r.user(t, "shop", "Sub@Topic:Own*", "Sub@Group:*")
	rotate := func() {
		key := protocol.NewSigningKey("new")
		p := admission.Principal{Role: admission.Service, Keys: []admission.Key{{ID: "new", Signing: key[:]}}}
		require.NoError(t, r.b.Records.Write(t.Context(), tables.Table[admission.Principal](admission.Principals).Put("shop", p)))
	}
	for i, change := range []func(){func() { r.configure(requiringAuthentication) }, rotate} {
		topic := "Own" + strconv.Itoa(i)
		root.makeTopic(topic, 1)
		root.makeGroup("P", nil)
		c.join("me", "G", topic)
		pull := c.pullLater("G", topic, 0, 0, nil)
		pop := c.later(protocol.ReqPopMessage, popFields("P", topic, ext{"pollTime": time.Minute.Milliseconds()}), nil)
		c.ok(protocol.ReqGetMaxOffset, ext{"topic": message.TopicAutoCreate, "queueId": 0}, nil) // the Go client's probe; both wait now
		change()
		root.mustSend(topic, 0, "x", "")
		pulled := wait(t, pull)
		require.EqualValues(t, protocol.RespPullRetryImmediately, pulled.Code, pulled.Remark)
		next, _ := pulled.Ext.Get("nextBeginOffset")
		require.Equal(t, "0", string(next))
		require.EqualValues(t, protocol.RespPollingTimeout, wait(t, pop).Code)
	}
	require.Empty(t, r.b.Denials())
	requireDenied(t, wait(t, c.pullLater("G", "Own1", 0, 0, nil)), "is wrong")
}

func TestC183C184C189C192C233AConsumersRightCoversItsRetriesLocksAndMessages(t *testing.T) {
	r, root := securedRig(t)
	c := r.user(t, "shop", "Sub@Topic:Own", "Sub@Group:G")
	c.join("me", "G", "Own")
	retry := c.ok(protocol.ReqSendMessage, sendFields("%RETRY%G", 0, props("RETRY_TOPIC", "Own"), ext{"producerGroup": "H"}), []byte("x"))
	requireDenied(t, c.call(protocol.ReqSendMessage, sendFields("%RETRY%H", 0, "", ext{"producerGroup": "G"}), []byte("x")), "Group:H")
	c.ok(protocol.ReqViewMessageById, ext{"offset": c.sent(retry).position}, nil)
	for topic, want := range map[string]int32{"Own": 0, "Secret": protocol.RespNoPermission} {
		delayed := root.sent(root.send(topic, 0, "x", props("TIMER_DELAY_SEC", "3600")))
		require.Equal(t, want, c.call(protocol.ReqViewMessageById, ext{"offset": delayed.position}, nil).Code, topic)
	}
	queues := []byte(`{"consumerGroup":"G","clientId":"me","mqSet":[{"topic":"Own","queueId":0},{"topic":"%RETRY%G","queueId":0}]}`)
	c.ok(protocol.ReqLockBatchMq, nil, queues)
	c.ok(protocol.ReqUnlockBatchMq, nil, queues)
}
