package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/delivery/branches"
	"github.com/metaqio/metaq/internal/cluster/health"
	classic "github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	wire "github.com/metaqio/metaq/message"
)

func init() {
	register(feature{name: "XA branch", protocols: []protocol{overClassic}, produce: runBranch})
}

// branch is the part of a distributed transaction in one shard.
type branch struct {
	*actor
	shard, xid string
	batch      []*message
	began      time.Duration
}

func runBranch(a *actor) {
	route, err := a.route()
	if err != nil {
		return
	}
	shard, batch := pick(a.random, route...).BrokerName, a.newBatch()
	a.attempt(batch, "in a branch of "+shard, func(context.Context) []result {
		return slices.Repeat([]result{a.transactXA(shard, batch)}, len(batch))
	})
}

// transactXA plays a transaction manager. It repeats each request until the answer is final, but gives up a prepare at the first error.
func (a *actor) transactXA(shard string, batch []*message, receipts ...classic.XAReceipt) result {
	manager := a.newActor(a.name, a.feature, a.topic) // it recovers from a crash of the application
	b := branch{actor: manager, shard: shard, xid: fmt.Sprintf("1:%08x:", batch[0].number), batch: batch, began: a.now()}
	work := classic.XAWork{Receipts: receipts}
	for _, m := range batch {
		properties := wire.AppendProperty(wire.AppendProperty(nil, wire.PropertyUniqueKey, m.id()), wire.PropertyTags, m.tag)
		work.Messages = append(work.Messages, classic.XAMessage{Topic: []byte(a.topic.name), Queue: -1, Properties: properties, Body: m.body()})
	}
	b.update(func(m *message) { m.synced, m.padded = true, false }) // the XA library has the classic limit for properties
	if a.oneIn(4) {
		return b.commitAtOnce(work.Append(nil))
	}
	b.update(func(m *message) { m.due = forever })
	code, err := b.ask(classic.ReqXaPrepare, work.Append(nil))
	period.Sleep(a.ctx, a.upTo(pick(a.random, 100*time.Millisecond, 2*time.Second)))
	switch {
	case err != nil || code != 0:
		b.end(classic.ReqXaRollback, 0, branches.UnknownXID)
	case a.oneIn(3):
		b.end(classic.ReqXaRollback, 0)
	default:
		b.update(func(m *message) { m.due = a.now() })
		b.end(classic.ReqXaCommit, 0)
		return result{outcome: succeeded}
	}
	return result{outcome: refused, err: err}
}

func (b branch) update(change func(*message)) {
	b.locked(func() {
		for _, m := range b.batch {
			change(m)
		}
	})
}

// forked reports whether a takeover may have lost the branch, or brought it back.
func (b branch) forked() (forked bool) {
	b.locked(func() { forked = b.disturbed(b.began, forever, having(Forks)) })
	return forked
}

// commitAtOnce commits in one phase. A repeat that meets a takeover may store the messages again.
func (b branch) commitAtOnce(work []byte) result {
	answer := result{outcome: unknown}
	b.run.until("commit the branch "+b.xid, func() error {
		code, err := b.ask(classic.ReqXaCommit, work)
		forked := b.forked()
		if err == nil && code == 0 {
			answer.outcome = succeeded
		} else if err == nil && !forked {
			answer = result{outcome: refused, err: fmt.Errorf("XA code %d", code)}
		}
		return b.unlessRemoved(err)
	})
	forked := b.forked()
	b.update(func(m *message) { m.repeated = forked })
	return answer
}

// end repeats a decision until the shard answers. After a takeover it does so once more, when the salvage is over.
func (b branch) end(request int32, allowed ...branches.Code) {
	b.until("end the branch "+b.xid, func() error {
		code, err := b.ask(request, nil)
		if err == nil && b.breaks("XA", !slices.Contains(allowed, code), salvagedCopy.when(b.forked())) {
			b.fail("XA", b.batch[0], "%s answers %s of %s with the code %d", b.shard, classic.ReqName(request), b.xid, code)
		}
		return b.unlessRemoved(err)
	})
}

// unlessRemoved ignores an error if the shard is gone. A shard can be removed only when it has no prepared branch.
func (b branch) unlessRemoved(err error) error {
	if err != nil {
		status, _ := b.status() // it has no leader after an error
		if status.Leader != "" && !slices.ContainsFunc(status.Shards, func(s health.ShardStatus) bool { return s.Name == b.shard }) {
			return nil
		}
	}
	return err
}

// ask returns the XA code of a final answer, or else an error.
func (b branch) ask(code int32, body []byte) (branches.Code, error) {
	route, err := b.route()
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(route, func(shard classic.BrokerData) bool { return shard.BrokerName == b.shard })
	if i < 0 {
		return 0, fmt.Errorf("the route lacks %s", b.shard)
	}
	request := &classic.Command{Code: code, Body: body}
	request.Ext.Set(classic.FieldXID, b.xid)
	request.Ext.Set(classic.FieldProducer, application)
	if code == classic.ReqXaCommit && body != nil {
		request.Ext.Set(classic.FieldOnePhase, "true")
	}
	answer, err := b.request(route[i].BrokerAddrs[0], request)
	if answer != nil {
		if text, final := answer.Ext.Get(classic.FieldXACode); final {
			return branches.Code(must(strconv.Atoi(string(text)))), nil
		}
	}
	return 0, err
}

// route returns at least one shard of the topic.
func (a *actor) route() ([]classic.BrokerData, error) {
	request := &classic.Command{Code: classic.ReqGetRouteinfoByTopic}
	request.Ext.Set("topic", a.topic.name)
	answer, err := a.request(a.anyNode(), request)
	if err != nil {
		return nil, err
	}
	var route classic.TopicRouteData
	if err := classic.ParseJSON(answer.Body, &route); err != nil || len(route.BrokerDatas) == 0 {
		return nil, errors.Join(errors.New("the route has no shard"), err)
	}
	return route.BrokerDatas, nil
}

// request sends a classic request over a new connection. It returns a refusal both as the answer and as an error.
func (a *actor) request(address string, request *classic.Command) (*classic.Command, error) {
	ctx, cancel := a.call()
	defer cancel()
	conn, err := remoting.Dial(ctx, address, remoting.ClientOptions{Dial: a.dial})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	request.Version = classic.ServerVersion
	(&classic.Credentials{AccessKey: a.user, SecretKey: a.secret}).Sign(request)
	answer, err := conn.Call(ctx, request)
	if err == nil && answer.Code != classic.RespSuccess {
		err = fmt.Errorf("%s: %s", classic.RespName(answer.Code), answer.Remark)
	}
	return answer, err
}
