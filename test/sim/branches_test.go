package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker/branches"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

const (
	inputTopic, outputTopic = "inputs", "outputs"
	inputsOfShard           = 60
	branchLease             = 4 * time.Second
)

// branchStory plays a transaction manager for each shard, whose transactions turn an input into an output.
type branchStory struct {
	*world
	count     int             // of XIDs
	committed map[string]bool // the decisions, by XID
	hurry     bool            // no more faults
}

// playBranches prepares, commits, rolls back and abandons branches during faults, and during a power cut of all nodes with either durability.
func (w *world) playBranches() {
	s := &branchStory{world: w, committed: map[string]bool{}}
	shards := slices.Clone(w.shards)
	for _, topic := range []string{inputTopic, outputTopic} {
		w.await(patience, func() error { return w.createTopic(topic, "") })
	}
	var managers sync.WaitGroup
	for _, shard := range shards {
		c := &client{w: w, shard: shard}
		for i := range inputsOfShard {
			work := protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte(inputTopic), Body: fmt.Append(nil, shard, "/", i)}}}
			s.expect(s.ask(c, protocol.ReqXaCommit, s.newXID(), &work), 0)
		}
		managers.Go(func() { s.manage(c) })
	}
	for _, i := range w.rng.Perm(len(faults))[:8] {
		if faults[i].traits&operation == 0 {
			w.episode(faults[i])
		}
	}
	s.hurry = true
	managers.Wait()
	for _, shard := range shards {
		s.check(&client{w: w, shard: shard})
	}
	w.stopLoad()
	s.playPowerCut(&client{w: w, shard: shards[0]})
}

func (s *branchStory) newXID() string {
	s.count++
	return fmt.Sprintf("1:%08x:", s.count)
}

// ask repeats a request until it succeeds or gets an XA code, which it returns.
func (s *branchStory) ask(c *client, code int32, xid string, work *protocol.XAWork) (result branches.Code) {
	var body []byte
	if work != nil {
		body = work.Append(nil)
	}
	s.await(patience, func() error {
		a, err := c.call(command(code, body, protocol.FieldXID, xid, protocol.FieldOnePhase, work != nil, protocol.FieldProducer, producers))
		if err == nil && field(a, protocol.FieldXACode) != "" {
			result = branches.Code(number(a, protocol.FieldXACode))
			return nil
		}
		return refused(a, err)
	})
	return result
}

func (s *branchStory) expect(got branches.Code, allowed ...branches.Code) {
	if !slices.Contains(allowed, got) {
		s.violate("branch", "the XA code is %d, and not one of %d", got, allowed)
	}
}

func (s *branchStory) recover(c *client) []string {
	var list struct {
		XIDs []string `json:"xids"`
	}
	s.await(patience, func() error {
		a, err := c.call(command(protocol.ReqXaRecover, nil))
		if err = refused(a, err); err == nil {
			err = protocol.ParseJSON(a.Body, &list)
		}
		return err
	})
	return list.XIDs
}

// manage runs transactions until each input has had a commit.
func (s *branchStory) manage(c *client) {
	defer c.close()
	for done, limit := 0, time.Now().Add(time.Hour); done < inputsOfShard; {
		if passed(limit) {
			s.violate("branch", "only %d inputs of %s have come", done, c.shard)
			return
		}
		if !s.hurry {
			sleep(s.between(0, 2*time.Second))
		}
		input, receipt := s.pop(c)
		if input == "" {
			sleep(time.Second)
			continue
		}
		xid := s.newXID()
		work := &protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte(outputTopic), Body: []byte(input + " " + xid)}}, Receipts: []protocol.XAReceipt{receipt}}
		if s.committed[xid] = s.transact(c, xid, work); s.committed[xid] {
			done++
		}
		s.Checked["branch"]++
	}
	for _, xid := range s.recover(c) { // a prepare may have been stored after its repeat was refused
		s.expect(s.ask(c, protocol.ReqXaRollback, xid, nil), 0)
	}
}

func (s *branchStory) pop(c *client) (input string, receipt protocol.XAReceipt) {
	a, err := c.call(command(protocol.ReqPopMessage, nil, "consumerGroup", "transformers", "topic", inputTopic, "queueId", -1, "maxMsgNums", 1,
		"invisibleTime", branchLease.Milliseconds(), "pollTime", 0, "bornTime", time.Now().UnixMilli(), "initMode", 0))
	if refused(a, err) != nil {
		return "", receipt
	}
	var r message.Record
	must(r.Parse(a.Body))
	text, ok := message.Property(r.Properties, message.PropertyPopReceipt)
	if !ok {
		kind := map[bool]int{false: 0, true: 2}[bytes.HasPrefix(r.Topic, []byte(message.RetryPrefix))]
		text = fmt.Appendf(nil, "%d %s %s 0 %d %s %d %[1]d", r.QueueOffset, field(a, "popTime"), field(a, "invisibleTime"), kind, c.shard, r.QueueID)
	}
	return string(r.Body), protocol.XAReceipt{Group: []byte("transformers"), Topic: []byte(inputTopic), Text: text}
}

// transact ends a branch in one of the ways that a manager may, and says whether it is committed.
func (s *branchStory) transact(c *client, xid string, work *protocol.XAWork) bool {
	way := s.rng.IntN(10)
	switch way {
	case 0, 1, 2:
		if code := s.ask(c, protocol.ReqXaCommit, xid, work); code != branches.RolledBackBusy {
			s.expect(code, 0, branches.RolledBackTimeout)
			return code == 0
		}
		return s.ask(c, protocol.ReqXaRollback, xid, nil) == branches.WrongState // an earlier attempt may have passed
	case 3:
		s.expect(s.ask(c, protocol.ReqXaRollback, xid, nil), branches.UnknownXID, 0)
		s.expect(s.ask(c, protocol.ReqXaPrepare, xid, work), branches.RolledBack)
		return false
	}
	if code := s.ask(c, protocol.ReqXaPrepare, xid, work); code != 0 {
		s.expect(code, branches.RolledBackTimeout, branches.RolledBackBusy)
		s.expect(s.ask(c, protocol.ReqXaRollback, xid, nil), branches.UnknownXID, 0)
		return false
	}
	if way%2 == 0 {
		sleep(s.between(0, 2*branchLease))
		if listed := s.recover(c); !slices.Contains(listed, xid) {
			s.violate("branch", "%s is prepared, and recover lists %v", xid, listed)
		}
	}
	commit := way > 4
	s.expect(s.ask(c, map[bool]int32{true: protocol.ReqXaCommit, false: protocol.ReqXaRollback}[commit], xid, nil), 0)
	return commit
}

// outputs reads the XIDs of the outputs, by input.
func (s *branchStory) outputs(c *client) map[string][]string {
	found, q := map[string][]string{}, &queue{shard: c.shard, topic: outputTopic}
	for from := 0; ; {
		a := c.insist(q.command(protocol.ReqPullMessage, "audit", "queueOffset", from, "maxMsgNums", 256, "sysFlag", 4,
			"suspendTimeoutMillis", 0, "commitOffset", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG"))
		if a.Code != protocol.RespSuccess {
			return found
		}
		for b := a.Body; len(b) > 0; from++ {
			var r message.Record
			b = b[must(r.Parse(b)):]
			input, xid, _ := strings.Cut(string(r.Body), " ")
			found[input] = append(found[input], xid)
		}
	}
}

// check requires one output for each input, of a transaction that was committed, and that nothing is left.
func (s *branchStory) check(c *client) {
	defer c.close()
	sleep(2 * branchLease)
	found := s.outputs(c)
	for i := range inputsOfShard {
		input := c.shard + "/" + strconv.Itoa(i)
		if xids := found[input]; len(xids) != 1 || !s.committed[xids[0]] {
			s.violate("branch", "input %s has the outputs of %v", input, xids)
		}
	}
	if input, _ := s.pop(c); input != "" || len(s.recover(c)) > 0 {
		s.violate("branch", "%s still has the input %q, or a branch", c.shard, input)
	}
}

// playPowerCut cuts the power of all nodes just after a prepare, and just after its commit.
func (s *branchStory) playPowerCut(c *client) {
	defer c.close()
	cut := func() {
		var ups []func()
		for _, m := range s.nodes {
			ups = append(ups, m.down(m.cutPower))
		}
		for _, up := range ups {
			up()
		}
	}
	sleep(time.Second) // the load's last messages are synced
	xid := s.newXID()
	s.expect(s.ask(c, protocol.ReqXaPrepare, xid, &protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte(outputTopic), Body: []byte("last " + xid)}}}), 0)
	cut()
	s.expect(s.ask(c, protocol.ReqXaCommit, xid, nil), 0)
	cut()
	if got := s.outputs(c)["last"]; !slices.Equal(got, []string{xid}) {
		s.violate("branch", "a commit before a power cut has the outputs %v", got)
	}
}
