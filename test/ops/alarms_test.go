package ops_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

// pager is a webhook that counts the dead-letter alarms of each group.
type pager struct {
	mu    sync.Mutex
	got   map[string]int
	stall chan struct{} // if set, it is closed by the next message, which is counted but never answered; further ones are refused
	stuck bool
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m notify.Message
	if body, _ := io.ReadAll(r.Body); json.Unmarshal(body, &m) != nil || m.Kind != string(alarm.DeadLetters) {
		return
	}
	p.mu.Lock()
	stall, stuck := p.stall, p.stuck
	p.stuck = stall != nil
	if !stuck {
		for _, a := range m.Alarms {
			p.got[a.Subject]++
		}
	}
	p.mu.Unlock()
	if stuck {
		w.WriteHeader(http.StatusServiceUnavailable)
	} else if stall != nil {
		close(stall)
		<-r.Context().Done()
	}
}

func (p *pager) setStall(stall chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stall, p.stuck = stall, false
}

func (p *pager) count() (groups, most int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.got {
		most = max(most, n)
	}
	return len(p.got), most
}

// alarm runs a command of metaq alarm that has to succeed.
func (s *server) alarm(words string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), binary, append(strings.Fields("alarm "+words), "--timeout=1m", "--server", s.addrs["nameserver"])...)
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	return string(out)
}

// giveUp makes a dead letter of a group.
func (c *client) giveUp(group string) {
	c.mustSend("orders", 0, []byte("poison"))
	back := request(protocol.ReqConsumerSendMsgBack, nil)
	(&protocol.ConsumerSendMsgBackRequest{Offset: int64(c.records("orders", 0)[0].Position), Group: group, DelayLevel: -1}).Encode(&back.Ext)
	require.EqualValues(c.t, protocol.RespSuccess, c.call(back).Code)
}

// Each kill finds alarms at every stage: sent but not confirmed, in the outbox, and not yet noticed.
func TestAlarmsSurviveAKill(t *testing.T) {
	p := &pager{got: map[string]int{}}
	hook := httptest.NewServer(p)
	t.Cleanup(hook.Close)
	dir, flags := t.TempDir(), []string{"--set=sample-interval=10ms", "--set=alarm-allow=" + hook.Listener.Addr().String()}
	s := start(t, dir, flags...)
	s.alarm("receiver set ops webhook " + hook.URL)
	const rounds, groups = 3, 10
	for round := range rounds {
		c, stalled := s.dial(), make(chan struct{})
		p.setStall(stalled)
		for i := range groups {
			c.giveUp(fmt.Sprintf("group-%d-%d", round, i))
			<-stalled
			if i == groups/2 {
				s.awaitLog(fmt.Sprintf("Group group-%d-%d has dead letters", round, i))
			}
		}
		s.kill()
		p.setStall(nil)
		s = start(t, dir, flags...)
		require.Eventually(t, func() bool {
			told, _ := p.count()
			return told == (round+1)*groups && !strings.Contains(s.alarm("outbox"), "ops")
		}, limit, 10*time.Millisecond)
	}
	_, most := p.count()
	require.Equal(t, 2, most)
}

func TestAlarmCommands(t *testing.T) {
	hook := httptest.NewServer(&pager{got: map[string]int{}})
	t.Cleanup(hook.Close)
	s := start(t, t.TempDir(), "--set=sample-interval=10ms", "--set=alarm-allow="+hook.Listener.Addr().String(), "--set=external-url=https://mq.test/")
	s.dial().giveUp("billing")
	s.awaitLog("Group billing has dead letters")
	var list []alarm.Alarm
	require.NoError(t, json.Unmarshal([]byte(s.alarm("list --kind dead-letters --subject bill* -o json")), &list))
	var silence alarm.Silence
	require.NoError(t, json.Unmarshal([]byte(s.alarm("silence create --subject billing --reason deployment -o json")), &silence))
	id := list[0].ID
	for _, step := range [][2]string{
		{"take " + id, "taken"},
		{"show " + id, `(?s)reason GIVEN_UP, topic orders.*metaq dead-letter resend.*taken by +127.0.0.1.*https://mq.test/console/alarms/` + id},
		{"release " + id, "released"},
		{"list --state firing", "firing, silenced"},
		{"silence list", "billing.*deployment"},
		{"silence delete " + silence.ID, "ended"},
		{"rule set lag --subject billing --above 7", "set"},
		{"rule set lag --subject billing --severity critical", "set"},
		{"rule list", "lag +billing +7 messages +5m0s +critical"},
		{"rule reset lag --subject billing", "reset"},
		{"receiver set ops webhook " + hook.URL + "/secret", "set"},
		{"receiver list", hook.URL + "/… "},
		{"test ops", "accepted"},
		{"receiver delete ops --yes", "deleted"},
	} {
		require.Regexp(t, step[1], s.alarm(step[0]))
	}
}
