package alarm

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

// delivery is a leading service with a fake clock. All its connections lead to serve, in memory.
type delivery struct {
	*Service
	t    *testing.T
	stop func()

	mu     sync.Mutex // held except while time passes, so that tests and mocks can share variables
	sample *sample.Sample
	serve  func(net.Conn)
}

func delivering(t *testing.T, test func(t *testing.T, d *delivery)) {
	synctest.Test(t, func(t *testing.T) {
		d := &delivery{Service: newService(t, vfs.NewMem()), t: t, sample: lagging()}
		sender, err := notify.New(notify.Options{
			Allow: []string{"127.0.0.1"}, MailServer: "smtp://127.0.0.1", MailFrom: "metaq@mq.test",
			Dial: func(context.Context, string, string) (net.Conn, error) {
				client, server := net.Pipe()
				go func() {
					defer server.Close()
					d.serve(server)
				}()
				return client, nil
			},
		})
		require.NoError(t, err)
		d.opts.Sender, d.opts.Interval = sender, 10*time.Second
		require.NoError(t, d.SetRule(t.Context(), operator, Rule{Kind: Lag}))
		require.NoError(t, d.SetRule(t.Context(), operator, Rule{Kind: ReceiverFailing, Disabled: true}))
		d.mu.Lock()
		d.lead()
		defer func() { d.unlocked(d.stop) }()
		test(t, d)
	})
}

func (d *delivery) lead() {
	d.stop = watching(d.t, func(ctx context.Context, _ func(context.Context) *sample.Sample) {
		d.Lead(ctx, func(context.Context) *sample.Sample {
			d.mu.Lock()
			defer d.mu.Unlock()
			return d.sample
		})
	})
}

func (d *delivery) unlocked(f func()) {
	d.mu.Unlock()
	defer d.mu.Lock()
	f()
	synctest.Wait()
}

func (d *delivery) pass(span time.Duration) { d.unlocked(func() { <-time.After(span) }) }

// receive adds a receiver whose requests go to a handler.
func (d *delivery) receive(r Receiver, handle func(w http.ResponseWriter, body []byte)) {
	d.serve = func(conn net.Conn) {
		request, err := http.ReadRequest(bufio.NewReader(conn))
		if err != nil {
			return
		}
		body, _ := io.ReadAll(request.Body)
		answer := httptest.NewRecorder()
		d.mu.Lock()
		handle(answer, body)
		d.mu.Unlock()
		answer.Result().Write(conn)
	}
	r.Address = "http://127.0.0.1/bot"
	require.NoError(d.t, d.SetReceiver(d.t.Context(), operator, r))
}

func manyLagging(n int) *sample.Sample {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint("group-", i)
	}
	return lagging(names...)
}

// dingTalkBot takes 20 messages a minute, and is then blocked for 10 minutes.
type dingTalkBot struct {
	refusal      string // the answer to everything, if set
	accepted     []time.Time
	blockedUntil time.Time
}

func (b *dingTalkBot) handle(w http.ResponseWriter, _ []byte) {
	now := time.Now()
	if n := len(b.accepted); n >= 20 && now.Sub(b.accepted[n-20]) <= time.Minute {
		b.blockedUntil = now.Add(10 * time.Minute)
	}
	switch {
	case b.refusal != "":
		fmt.Fprint(w, b.refusal)
	case now.Before(b.blockedUntil):
		fmt.Fprint(w, `{"errcode":130101,"errmsg":"send too fast, exceed 20 times per minute"}`)
	default:
		b.accepted = append(b.accepted, now)
		fmt.Fprint(w, `{"errcode":0,"errmsg":"ok"}`)
	}
}

func TestChatIsPacedBelowItsLimit(t *testing.T) {
	delivering(t, func(t *testing.T, d *delivery) {
		var bot dingTalkBot
		for i := range 15 { // they share one bot
			d.receive(Receiver{Name: fmt.Sprint("chat-", i), Channel: notify.DingTalk}, bot.handle)
		}
		d.sample = manyLagging(maxGrouped + 1)
		d.pass(2 * time.Minute)
		require.Zero(t, bot.blockedUntil)
		require.Len(t, bot.accepted, 30)
	})
}

func TestBacklogOfAChatThatRecoversIsNotSplit(t *testing.T) {
	for _, c := range []struct {
		bot    dingTalkBot
		outage time.Duration
		most   int // messages
	}{
		{dingTalkBot{blockedUntil: time.Date(2000, 1, 1, 0, 10, 0, 0, time.UTC)}, 9 * time.Minute, 1},
		{dingTalkBot{refusal: `{"errcode":310000,"errmsg":"sign not match"}`}, 18 * time.Minute, 1},
		{dingTalkBot{refusal: `{"errcode":1,"errmsg":"an unknown cause"}`}, 10 * time.Minute, 2},
		{dingTalkBot{refusal: `{"errcode":1,"errmsg":"an unknown cause"}`}, 18 * time.Minute, 3}, // some alarms were rejected alone
		{dingTalkBot{refusal: `{"errcode":1,"errmsg":"an unknown cause"}`}, 70 * time.Minute, 2}, // all were
	} {
		delivering(t, func(t *testing.T, d *delivery) {
			d.receive(Receiver{Name: "chat", Channel: notify.DingTalk}, c.bot.handle)
			d.sample = manyLagging(30)
			d.pass(c.outage)
			require.Equal(t, 30, d.current().backlogs()[0].Waiting)
			c.bot.refusal = ""
			d.pass(5 * time.Minute)
			require.Empty(t, d.current().backlogs())
			require.LessOrEqual(t, len(c.bot.accepted), c.most, c.outage)
		})
	}
}

func TestHalvingArrivesAtASizeThatFits(t *testing.T) {
	delivering(t, func(t *testing.T, d *delivery) {
		got, rejections := 0, 0
		d.receive(Receiver{Name: "small", Channel: notify.Webhook}, func(w http.ResponseWriter, body []byte) {
			if n := strings.Count(string(body), `"id"`); n <= 13 {
				got += n
				return
			}
			rejections++
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		})
		d.sample = manyLagging(100)
		d.pass(5 * time.Minute)
		require.Equal(t, 100, got)
		require.LessOrEqual(t, rejections, 2*7, "halving 100 down to 13 takes 7, and starts again only once")
	})
}

func TestRetryAfterIsHonoured(t *testing.T) {
	delivering(t, func(t *testing.T, d *delivery) {
		var attempts []time.Time
		d.receive(Receiver{Name: "chat", Channel: notify.Slack}, func(w http.ResponseWriter, _ []byte) {
			if attempts = append(attempts, time.Now()); len(attempts) == 1 {
				w.Header().Set("Retry-After", "30")
				http.Error(w, "rate_limited", http.StatusTooManyRequests)
			}
		})
		d.sample = lagging("G")
		d.pass(15 * time.Second)
		due := attempts[0].Add(30 * time.Second).UTC()
		want := Backlog{Receiver: "chat", Waiting: 1, Failures: 1, Error: "127.0.0.1 answered 429 Too Many Requests: rate_limited", NextAttempt: due}
		require.Equal(t, []Backlog{want}, d.current().backlogs())
		d.pass(time.Minute)
		require.Len(t, attempts, 2)
		require.Equal(t, due, attempts[1].UTC())
	})
}

func TestDeadMailAddressIsTriedHourlyUntilItIsRepaired(t *testing.T) {
	delivering(t, func(t *testing.T, d *delivery) {
		dead, attempts := "ops@mq.test", 0
		d.serve = func(conn net.Conn) {
			c := textproto.NewConn(conn)
			c.PrintfLine("220 ready")
			for line, err := c.ReadLine(); err == nil && line != "QUIT"; line, err = c.ReadLine() {
				answer := "250 ok"
				d.mu.Lock()
				if line == "RCPT TO:<"+dead+">" {
					attempts, answer = attempts+1, "550 5.1.1 no such user"
				}
				d.mu.Unlock()
				if line == "DATA" {
					c.PrintfLine("354 go on")
					c.ReadDotBytes()
				}
				c.PrintfLine("%s", answer)
			}
		}
		require.NoError(t, d.SetReceiver(t.Context(), operator, Receiver{Name: "ops", Channel: notify.Email, Address: dead}))
		d.sample = lagging("G")
		d.pass(70 * time.Minute)
		require.Equal(t, 2, attempts)

		require.NoError(t, d.ChangeReceiver(t.Context(), operator, Receiver{Name: "ops", Address: "team@mq.test"}))
		d.pass(2 * d.opts.Interval)
		require.Empty(t, d.current().backlogs(), "a new address ends the pause")

		dead, d.sample = "team@mq.test", lagging("G", "H")
		d.pass(time.Minute)
		require.Contains(t, d.current().backlogs()[0].Error, "no such user")
		dead = ""
		d.unlocked(func() { require.NoError(t, d.Test(t.Context(), operator, "ops")) })
		d.pass(time.Second)
		require.Empty(t, d.current().backlogs(), "a successful test ends the pause")
	})
}

// alertmanager identifies an alert by all its labels, and ends it at endsAt.
type alertmanager struct {
	ends        map[string]time.Time
	annotations map[string]string // of the last alert
	lapses      int               // alerts that had ended when they came again
}

func (m *alertmanager) handle(_ http.ResponseWriter, body []byte) {
	var alerts []struct {
		Labels, Annotations map[string]string
		EndsAt              time.Time
	}
	json.Unmarshal(body, &alerts)
	for _, a := range alerts {
		labels := fmt.Sprint(a.Labels)
		if end, known := m.ends[labels]; known && end.Before(time.Now()) {
			m.lapses++
		}
		m.ends[labels], m.annotations = a.EndsAt, a.Annotations
	}
}

func (m *alertmanager) active() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.ends)), func(labels string) bool { return !m.ends[labels].After(time.Now()) })
}

func TestAlertStaysActiveDuringASilence(t *testing.T) {
	delivering(t, func(t *testing.T, d *delivery) {
		m := alertmanager{ends: map[string]time.Time{}}
		d.receive(Receiver{Name: "am", Channel: notify.Alertmanager}, m.handle)
		d.sample = lagging("G")
		d.pass(time.Minute)
		_, err := d.Silence(t.Context(), operator, Silence{Until: time.Now().Add(time.Hour)})
		require.NoError(t, err)
		d.sample = lagging("G", "H")
		d.pass(20 * time.Minute)
		require.Equal(t, []string{"map[alertname:lag cluster:DefaultCluster group:G service:metaq severity:warning]"}, m.active())
		require.Zero(t, m.lapses)
		d.sample = lagging()
		d.pass(time.Minute)
		require.Empty(t, m.active())
	})
}

func TestAlertKeepsTheLabelsWithWhichItFired(t *testing.T) {
	delivering(t, func(t *testing.T, d *delivery) {
		name := func(environment string) {
			require.NoError(t, d.records.Write(t.Context(), policies.Put("environment", admission.Policy{Environment: environment})))
		}
		m := alertmanager{ends: map[string]time.Time{}}
		d.receive(Receiver{Name: "am", Channel: notify.Alertmanager, Owner: "bob"}, m.handle)
		name("prod")
		d.sample = lagging("G")
		d.sample.Groups[0].Topics[0].Topic = "bobs"
		d.pass(time.Minute)
		first := []string{"map[alertname:lag cluster:DefaultCluster environment:prod group:G owner:bob service:metaq severity:warning]"}
		require.Equal(t, first, m.active())

		name("prod-eu")
		require.NoError(t, d.SetRule(t.Context(), operator, Rule{Kind: Lag, Severity: Critical}))
		d.sample = lagging("G") // the fullest topic has no owner now, so the receiver is no longer on the route
		d.unlocked(d.stop)
		d.lead()
		d.pass(10 * time.Minute)
		require.Equal(t, first, m.active())
		require.Equal(t, []string{"prod-eu", Critical, ""}, []string{m.annotations["environment"], m.annotations["severity"], m.annotations["owner"]})
		d.sample = lagging()
		d.pass(time.Minute)
		require.Empty(t, m.active())
		require.Len(t, m.ends, 1)
		require.Zero(t, m.lapses)
	})
}

func TestChangeOfAReceiverKeepsWhatIsHidden(t *testing.T) {
	judging(t, func(t *testing.T, w *watch) {
		change := func(r Receiver) notify.Target {
			r.Name = "all"
			require.NoError(t, w.ChangeReceiver(t.Context(), operator, r))
			stored, _ := w.receiver("all")
			require.Equal(t, r.Owner, stored.Owner)
			require.Equal(t, stored.Secret != "", stored.redacted().HasSecret)
			return stored.target()
		}
		require.Equal(t, notify.Target{Channel: notify.Webhook, Address: "http://hook.test/hush", Secret: "hush"}, change(Receiver{Owner: "ann", HasSecret: true}))
		require.ErrorContains(t, w.ChangeReceiver(t.Context(), operator, Receiver{Name: "all", Address: "http://hook.test/new", HasSecret: true}), "new address")
		require.Equal(t, "new", change(Receiver{Address: "http://hook.test/new", Secret: "new", HasSecret: true}).Secret)
		require.Equal(t, notify.Target{Channel: notify.Webhook, Address: "http://hook.test/new"}, change(Receiver{}))
		require.Equal(t, refusal.NotFound, refusal.Of(w.ChangeReceiver(t.Context(), operator, Receiver{Name: "none"})).Reason)
		require.Equal(t, refusal.Conflict, refusal.Of(w.AddReceiver(t.Context(), operator, Receiver{Name: "all"})).Reason)
	})
}
