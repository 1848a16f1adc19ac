package sim

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/message"
)

const availableTopic = "available"

// spoolStory has the answer to each send by its body; noAnswer if the outcome is unknown.
type spoolStory struct {
	*world
	ports   map[string]uint16 // by shard
	answers map[string]int32
}

const noAnswer = -1

// withoutRetention keeps all messages for the check.
func withoutRetention(w *world) {
	severalShards(w)
	w.retention = 0
}

// playAvailableTopic sends to all nodes while one after another is cut off, and ends nodes while the spool is written and while it is delivered.
func (w *world) playAvailableTopic() {
	s := &spoolStory{w, map[string]uint16{}, map[string]int32{}}
	w.await(patience, func() error { return w.createTopic(availableTopic, "+consistency=available") })
	w.await(patience, func() error { return w.createTopic("strict", "") })
	w.await(patience, func() error {
		route, err := w.route(availableTopic)
		for shard, address := range route {
			s.ports[shard] = netip.MustParseAddrPort(address).Port()
		}
		return err
	})
	for range 2 {
		s.partition(pick(w, w.leaders()...))
		w.recover()
	}
	s.check()
}

func (s *spoolStory) partition(m *machine) {
	var senders sync.WaitGroup
	stop := false
	for _, to := range s.nodes {
		for _, shard := range s.shards {
			senders.Go(func() {
				for ; !stop; sleep(s.between(0, 300*time.Millisecond)) {
					s.burst(to, shard, availableTopic, map[bool]int{true: 6, false: 1}[to == m])
				}
			})
		}
	}
	end := func(m *machine) (up func()) {
		m.midWrite(func() { up = m.down(pick(s.world, m.crash, m.cutPower)) })
		return up
	}
	in, out := s.around(m)
	s.logf("FAULT %s is cut off", m.ip)
	s.cutFor(slices.Concat(in, out), func() {
		sleep(6 * time.Second)
		shard := pick(s.world, s.shards...)
		if codes := s.burst(m, shard, availableTopic, 1); codes[0] != protocol.RespSlaveNotAvailable {
			s.violate("spool", "%s is cut off, and answers a send to an available topic with %d", m.ip, codes[0])
		}
		if codes := s.burst(m, shard, "strict", 1); codes[0] != protocol.RespServiceNotAvailable {
			s.violate("spool", "%s is cut off, and answers a send to a strict topic with %d", m.ip, codes[0])
		}
		if route, err := s.routeAt(context.Background(), m, availableTopic); !strings.HasPrefix(route[shard], m.ip.String()+":") {
			s.violate("spool", "%s is cut off, and does not name itself: %v, %v", m.ip, route, err)
		}
		end(m)()
		sleep(2 * time.Second)
	})
	for range 3 {
		s.logf("FAULT %s ends while it may deliver", m.ip)
		sleep(s.between(0, time.Second))
		end(m)()
	}
	s.await(patience, m.ready)
	other := pick(s.world, s.nodes...)
	other.down(other.crash)()
	s.logf("OVER")
	stop = true
	senders.Wait()
}

// burst sends messages over a new connection without waiting in between, and returns the codes of the answers.
func (s *spoolStory) burst(to *machine, shard, topic string, count int) []int32 {
	codes := slices.Repeat([]int32{noAnswer}, count)
	conn, err := remoting.Dial(context.Background(), netip.AddrPortFrom(to.ip, s.ports[shard]).String(), remoting.ClientOptions{Dial: s.outside.dial, Timeout: callTime})
	if err != nil {
		return codes
	}
	defer conn.Close()
	var answered sync.WaitGroup
	for i := range codes {
		body := fmt.Sprint(len(s.answers))
		request := command(protocol.ReqSendMessageV2, fmt.Appendf(nil, "%-1000s", body))
		(&protocol.SendMessageRequest{ProducerGroup: []byte(producers), Topic: []byte(topic), DefaultTopic: []byte(message.TopicAutoCreate)}).EncodeShort(&request.Ext)
		s.answers[body] = noAnswer
		answered.Go(func() {
			if a, err := conn.Call(context.Background(), request); err == nil && a.Detail() != protocol.DetailStopping {
				codes[i], s.answers[body] = a.Code, a.Code
			}
		})
	}
	answered.Wait()
	return codes
}

// check reads the topic until the spools are in it: what was acknowledged is stored once, and what was refused is not.
func (s *spoolStory) check() {
	sleep(serviceLimit)
	stored := map[string]int{}
	for _, shard := range s.shards {
		q, c := &queue{shard: shard, topic: availableTopic}, &client{w: s.world, shard: shard}
		for from := 0; ; {
			a := c.insist(q.command(protocol.ReqPullMessage, "audit", "queueOffset", from, "maxMsgNums", 256, "sysFlag", 4,
				"suspendTimeoutMillis", 0, "commitOffset", 0, "subscription", "*", "subVersion", 0, "expressionType", "TAG"))
			if a.Code != protocol.RespSuccess {
				break
			}
			for b := a.Body; len(b) > 0; from++ {
				var r message.Record
				b = b[must(r.Parse(b)):]
				stored[strings.TrimSpace(string(r.Body))]++
			}
		}
		c.close()
	}
	for i := range len(s.answers) {
		body := fmt.Sprint(i)
		code, least, most := s.answers[body], 0, 0
		switch code {
		case protocol.RespSlaveNotAvailable:
			s.Checked["spooled"]++
			fallthrough
		case protocol.RespSuccess:
			least, most = 1, 1
		case noAnswer:
			most = 1
		}
		if stored[body] < least || stored[body] > most {
			s.violate("spool", "message %s was answered with %d, and is stored %d times", body, code, stored[body])
		}
	}
}
