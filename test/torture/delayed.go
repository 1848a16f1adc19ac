package torture

import (
	"net/http"
	"strings"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/base/period"
)

func init() {
	register(feature{name: "delayed send", protocols: allProtocols, produce: sendDelayed})
}

// sendDelayed recalls some of its messages, at times just when they are due.
func sendDelayed(a *actor) {
	over := a.protocol()
	m := a.newMessage(func(m *message) { m.delay = time.Second + a.upTo(pick(a.random, 2*time.Second, 25*time.Second)) })
	answer := a.send(over, m)
	if answer.handle == "" || !a.oneIn(3) || !period.Sleep(a.ctx, a.upTo(3*time.Second)) {
		return
	}
	e := a.begin(a.event(recalled, m, string(over)))
	ctx, cancel := a.call()
	defer cancel()
	var r result
	switch over {
	case overClassic:
		r = classicResult(a.classicProducer().Recall(ctx, answer.handle))
	case overGRPC:
		r = a.grpcResult(a.stub().RecallMessage(a.signed(ctx), &v2.RecallMessageRequest{Topic: a.topic.resource(), RecallHandle: answer.handle}))
	case overHTTP:
		r = httpResult(a.api().Do(ctx, http.MethodPost, a.topic.path()+"/recall", map[string]string{"recall_handle": answer.handle}, nil))
	}
	if r.err != nil && strings.Contains(r.err.Error(), "log failed") { // other replicas may have the entry
		r.outcome = unknown
	}
	a.finish(e, r)
}
