package torture

import (
	"context"
	"errors"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/base/period"
)

func init() {
	register(feature{name: "transaction", protocols: []protocol{overClassic, overGRPC}, produce: transact})
}

// decisions is the application's database: the outcome of each local transaction, by message ID.
type decisions struct {
	sync.Map
	registered bool // the classic producer has sent a half message, so servers can ask it
}

// transact sends a half message, decides, and tells the server or waits to be asked. The classic producer answers the checks of both protocols.
func transact(a *actor) {
	decided := stateOf[decisions](a)
	producer := a.classicProducer(client.ProducerGroup(a.topic.name), client.CheckTransactions(func(_ context.Context, half *client.Delivery) client.Decision {
		decision, _ := decided.LoadOrStore(half.ID(), client.Undecided)
		return decision.(client.Decision)
	}))
	m := a.newMessage(func(m *message) { m.due = forever })
	over := overClassic
	if decided.registered {
		over = a.protocol()
	}
	e := a.begin(a.event(sent, m, "in a transaction by "+string(over)))
	decision := client.Rollback
	runLocally := func() {
		period.Sleep(a.ctx, a.upTo(2*time.Second))
		if decision = pick(a.random, client.Commit, client.Commit, client.Rollback); decision == client.Commit {
			a.locked(func() { m.due = a.now() })
		}
		decided.Store(m.id(), decision)
	}
	ctx, cancel := a.call()
	defer cancel()
	var err error
	if over == overGRPC {
		err = a.transactGRPC(ctx, m, func() bool { runLocally(); return decision == client.Commit })
	} else {
		_, err = producer.SendInTransaction(ctx, m.forClassic(), func(context.Context, string) error {
			decided.registered = true
			switch runLocally(); {
			case a.oneIn(4):
				return client.ErrUndecided
			case decision == client.Rollback:
				return errHandler
			}
			return nil
		})
	}
	decided.Store(m.id(), decision)
	switch {
	case decision != client.Commit:
		a.finish(e, result{outcome: refused, err: err})
	case !errors.Is(err, client.ErrCommitRefused):
		a.finish(e, result{outcome: succeeded, err: err})
	case a.struck(e.start): // a salvage may bring the half message back, and its check then commits it
		a.finish(e, result{outcome: unknown, err: err})
	default:
		a.finish(e, result{outcome: refused, err: err})
	}
}

func (a *actor) transactGRPC(ctx context.Context, m *message, commits func() bool) error {
	half := m.forGRPC()
	half.SystemProperties.MessageType = v2.MessageType_TRANSACTION
	answer := a.sendGRPC(ctx, half)
	if answer.outcome != succeeded {
		return answer.err
	}
	end := &v2.EndTransactionRequest{Topic: half.Topic, MessageId: m.id(), TransactionId: answer.handle, Resolution: v2.TransactionResolution_ROLLBACK}
	if commits() {
		end.Resolution = v2.TransactionResolution_COMMIT
	}
	return a.grpcResult(a.stub().EndTransaction(a.signed(ctx), end)).err
}
