package admission

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func storedIn(topic string, properties ...string) *message.Record {
	rec := &message.Record{Topic: []byte(topic)}
	for ; len(properties) > 0; properties = properties[2:] {
		rec.Properties = message.AppendProperty(rec.Properties, properties[0], properties[1])
	}
	return rec
}

func TestAMessageHasOneOwnerWhereverItIsStored(t *testing.T) {
	const real, retried = message.PropertyRealTopic, message.PropertyRetryTopic
	for _, c := range []struct {
		rec          *message.Record
		topic, group string
		dead         bool
	}{
		{storedIn("t"), "t", "", false},
		{storedIn("t", real, "forged", retried, "forged"), "t", "", false},
		{storedIn("%LMQ%$t$room"), "t", "", false},
		{storedIn("%LMQ%phone"), "%LMQ%phone", "", false},
		{storedIn(message.TopicTimer, real, "t"), "t", "", false},
		{storedIn(message.TopicHalf, real, "%LMQ%$t$room"), "t", "", false},
		{storedIn(message.TopicTransactionStale, real, "t"), "t", "", false},
		{storedIn(message.TopicSchedule, real, "%RETRY%g", retried, "t"), "t", "g", false},
		{storedIn("%RETRY%g+t", retried, "forged"), "t", "g", false},
		{storedIn("%DLQ%g", retried, "t"), "t", "g", true},
	} {
		o := OwnerOf(c.rec)
		require.Equal(t, []any{c.topic, c.group, c.dead}, []any{string(o.Topic), string(o.Group), o.Dead}, "%s", c.rec.Topic)
	}
}

func TestAWildcardOpensNoMessagesOfOthers(t *testing.T) {
	const topics, groups, own = "custom allow pub,sub,get Topic:*", "custom allow sub Group:*", "custom allow sub Group:g"
	const secret = "custom deny all Topic:secret"
	for i, c := range []struct {
		rules []string
		topic string
		want  bool
	}{
		{[]string{topics, own}, "t", true},
		{[]string{topics, own}, message.TopicTimer, false},
		{[]string{topics, own}, message.TopicSchedule, false},
		{[]string{topics, own}, message.TopicHalf, false},
		{[]string{topics, own}, "C_REPLY_TOPIC", false},
		{[]string{topics, own}, "%DLQ%h", false},
		{[]string{topics, own}, "%RETRY%h", false},
		{[]string{topics, own}, "%DLQ%g", true},
		{[]string{topics, groups}, "%DLQ%h", true},
		{[]string{topics, groups}, message.TopicTimer, true},
		{[]string{topics, groups, secret}, message.TopicTimer, false},
		{[]string{topics, groups, "custom deny sub Group:h"}, message.TopicSchedule, false},
		{[]string{own, "custom allow sub Topic:" + message.TopicTimer}, message.TopicTimer, true},
		{[]string{own, "custom allow sub Topic:rmq*"}, message.TopicTimer, false},
		{[]string{own, "custom allow sub Topic:%DLQ%*"}, "%DLQ%h", true},

		{[]string{topics, own, secret}, "%LMQ%$secret$a", false},
		{[]string{topics, own, secret}, "%LMQ%$t$a", true},
		{[]string{own, "custom allow sub Topic:t"}, "%LMQ%$t$a", true},
		{[]string{own, "custom allow sub Topic:%LMQ%*"}, "%LMQ%$t$a", false},
		{[]string{own, "custom allow sub Topic:%LMQ%$t$a"}, "%LMQ%$t$a", true},
		{[]string{own, "custom allow sub Topic:t", "custom deny sub Topic:%LMQ%$t$a"}, "%LMQ%$t$a", false},
		{[]string{topics, own}, "%LMQ%phone", true},
		{[]string{topics, own, secret}, "%LMQ%phone", false},
		{[]string{topics, own, secret, "custom allow sub Topic:%LMQ%*"}, "%LMQ%phone", true},
	} {
		_, err := CheckRead(stateWith(t, c.rules...), shop, []byte("g"), []byte(c.topic))
		require.Equal(t, c.want, err == nil, "case %d: %v", i, err)
	}
}

func TestAMessageThatIsFoundGoesByItsOwner(t *testing.T) {
	s := stateWith(t, "custom allow get Topic:t", "custom allow get Group:g")
	require.NoError(t, CheckMessage(s, shop, storedIn(message.TopicHalf, message.PropertyRealTopic, "t")))
	require.NoError(t, CheckMessage(s, shop, storedIn("%RETRY%g", message.PropertyRetryTopic, "u")))
	require.ErrorContains(t, CheckMessage(s, shop, storedIn(message.TopicTimer, message.PropertyRealTopic, "u")), `"Topic:u"`)
	require.ErrorContains(t, CheckMessage(s, shop, storedIn("%DLQ%h", message.PropertyRetryTopic, "t")), `"Group:h"`)
}

func TestANamespaceRuleCoversItsTopicsAndGroups(t *testing.T) {
	s := stateWith(t, "custom allow pub,sub Namespace:uat", "custom deny pub Topic:uat%secret", "custom allow pub Topic:u*", "custom deny pub Namespace:us")
	for topic, want := range map[string]bool{"uat%orders": true, "uat%secret": false, "prod%orders": false, "orders": false, "us%orders": false, "users": true} {
		require.Equal(t, want, Check(s, shop, Send, Topic.Named(topic)) == nil, topic)
	}
	require.NoError(t, Check(s, shop, Consume, consuming("uat%g", "uat%orders")))
	require.NoError(t, Check(s, shop, Consume, consuming("uat%g", "%RETRY%uat%g")))
	require.Error(t, Check(s, shop, Consume, consuming("g", "uat%orders")))
	_, err := NormalizeResource("Namespace:uat%orders")
	require.ErrorContains(t, err, "before its first %")
}

func TestARefusalNamesTheCommandThatKeepsTheOtherActions(t *testing.T) {
	err := Check(stateWith(t, "custom allow sub Topic:t"), shop, Send, Topic.Named("t"))
	require.ErrorContains(t, err, `User:shop has no permission to Pub on "Topic:t"`)
	require.ErrorContains(t, err, "`metaq access rule set shop 'Topic:t' --actions pub,sub`")
	require.ErrorContains(t, Check(stateWith(t), shop, Send, Topic.Named("a'; rm x")), "'Topic:NAME'")

	s := stateWith(t, "custom allow get Topic:t")
	s.RestrictsBodies = true
	require.ErrorContains(t, CheckBodies(s, shop, []byte("t")), "'Topic:t' --actions sub,get`")
	require.ErrorContains(t, CheckBodies(s, shop, []byte("%DLQ%g")), "'Group:g' --actions sub`")
}
