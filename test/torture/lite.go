package torture

import (
	"context"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const liteName = "lite"

var liteTopics = []string{"room-1", "room-2", "room-3"}

func init() {
	register(feature{name: "lite send", protocols: []protocol{overGRPC}, produce: func(a *actor) {
		a.sendPersistently(a.newMessage(func(m *message) { m.lite = pick(a.random, liteTopics...) }))
	}})
	kind := groupKind{leased: true, ordered: true, wants: func(m *message) bool { return m.lite != "" }}
	register(feature{name: liteName, protocols: []protocol{overGRPC}, group: kind, consume: consumeLite})
}

func consumeLite(ctx context.Context, a *actor) error {
	subscribe := func(ctx context.Context) error {
		return a.grpcResult(a.stub().SyncLiteSubscription(ctx, &v2.SyncLiteSubscriptionRequest{
			Action: v2.LiteSubscriptionAction_COMPLETE_ADD, Topic: a.topic.resource(), Group: a.group.resource(), LiteTopicSet: liteTopics,
		})).err
	}
	return a.receiveAll(ctx, a.grpcReceiver("*", v2.ClientType_LITE_SIMPLE_CONSUMER, subscribe), (*actor).acknowledge)
}
