package torture

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/branches"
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
}

// runBranch plays a transaction manager. It repeats each request until the answer is final, but gives up a prepare at the first error.
func runBranch(a *actor) {
	route, err := a.route()
	if err != nil {
		return
	}
	batch := a.newBatch()
	b := branch{a, pick(a.random, route...).BrokerName, fmt.Sprintf("1:%08x:", batch[0].number)}
	var work classic.XAWork
	var events []*event
	for _, m := range batch {
		properties := wire.AppendProperty(wire.AppendProperty(nil, wire.PropertyUniqueKey, m.id()), wire.PropertyTags, m.tag)
		work.Messages = append(work.Messages, classic.XAMessage{Topic: []byte(a.topic.name), Queue: -1, Properties: properties, Body: m.body()})
		a.locked(func() { m.due = forever })
		events = append(events, a.begin(a.event(sent, m, "in a branch of "+b.shard)))
	}
	code, err := b.ask(classic.ReqXaPrepare, work.Append(nil))
	prepared := err == nil && code == 0
	period.Sleep(a.ctx, a.upTo(2*time.Second))
	answer := result{outcome: refused, err: err}
	if prepared && !a.oneIn(3) {
		answer.outcome = succeeded
		for _, m := range batch {
			a.locked(func() { m.due = a.now() })
		}
		b.end(classic.ReqXaCommit, batch[0], 0)
	} else if prepared {
		b.end(classic.ReqXaRollback, batch[0], 0)
	} else {
		b.end(classic.ReqXaRollback, batch[0], 0, branches.UnknownXID)
	}
	for _, e := range events {
		a.finish(e, answer)
	}
}

// end repeats a decision until the shard answers, or is removed. A shard can be removed only when it has no prepared branch.
func (b branch) end(request int32, m *message, allowed ...branches.Code) {
	b.until("end the branch "+b.xid, func() error {
		code, err := b.ask(request, nil)
		if err == nil && !slices.Contains(allowed, code) {
			b.fail("XA", m, "%s answers %s of %s with the code %d", b.shard, classic.ReqName(request), b.xid, code)
		}
		if err != nil {
			status, _ := b.status() // it has no leader after an error
			if status.Leader != "" && !slices.ContainsFunc(status.Shards, func(s health.ShardStatus) bool { return s.Name == b.shard }) {
				return nil
			}
		}
		return err
	})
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
	(&classic.Credentials{AccessKey: a.user, SecretKey: userSecret}).Sign(request)
	answer, err := conn.Call(ctx, request)
	if err == nil && answer.Code != classic.RespSuccess {
		err = fmt.Errorf("%s: %s", classic.RespName(answer.Code), answer.Remark)
	}
	return answer, err
}
