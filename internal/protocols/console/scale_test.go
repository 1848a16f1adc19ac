package console_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

func TestLargeThingsMakeSmallPages(t *testing.T) {
	b := start(t, metaqtest.Setting("sample-interval", "10s"))
	wide := strings.Repeat("w", 127)
	b.act("topics-new", "name", wide, "queues", "10000")
	b.act("groups-new", "name", "billing")
	b.act("groups/billing/reset?to=earliest&topic=" + wide)
	properties := map[string]string{}
	for i := range 60 {
		properties[strconv.Itoa(i)] = strings.Repeat(`"`, 500)
	}
	body := strings.Repeat(`"`, 4<<20)
	b.server.Send(metaqtest.Message{Topic: "large", Body: []byte(body), Properties: properties})
	message := b.get("messages?topic=large").links("messages/broker-a")[0]
	for address, leftOut := range map[string]string{
		"topics/" + wide: "1–16 of", "groups/billing": "1–16 of", "groups/billing/reset?to=latest&topic=" + wide: "1–16 of 10,000", "changes": "…",
		"messages?topic=large": "… 4 MiB", message: "Only the start of 4 MiB.*more not shown", message + "?as=hex": "Only the start of 4 MiB",
	} {
		a := b.get(address)
		require.Regexp(t, leftOut, a.text())
		require.LessOrEqual(t, len(a.html), maxPage, address)
	}
	require.Len(t, b.get(message+"/body").html, len(body))
}

// crowded starts a server with 10,000 topics and 5,000 groups (or METAQ_GROUPS), which are all behind.
func crowded(b *testing.B) *browser {
	groups, err := strconv.Atoi(cmp.Or(os.Getenv("METAQ_GROUPS"), "5000"))
	require.NoError(b, err)
	s := start(b, metaqtest.Setting("sample-interval", window.String()), metaqtest.Setting("max-groups", strconv.Itoa(groups+100)),
		metaqtest.Setting("max-topics", strconv.Itoa(groups+11_000)), // each group has a retry topic
		metaqtest.Setting("retention-bytes", "256MiB"))               // its disk is memory
	for i := range 10_000 {
		s.server.Send(metaqtest.Message{Topic: fmt.Sprint("topic-", i), Body: []byte("x")})
	}
	for i := range groups {
		s.api(http.MethodPost, "/groups", fmt.Sprintf(`{"name":"group-%d"}`, i), nil)
		s.api(http.MethodPost, fmt.Sprint("/groups/group-", i, "/reset"), fmt.Sprintf(`{"topic":"topic-%d","to":"earliest"}`, i%10_000), nil)
	}
	s.await(fmt.Sprint("groups?show=behind&q=group-", groups-1), "group-")
	return s
}

// fillLists makes more than a page of clients, groups with dead letters, delayed messages and open transactions.
// The group failing-0 has more dead letters than are counted by reason.
func (b *browser) fillLists() {
	c := b.client()
	p, err := c.Producer(client.ProducerGroup("shop"), client.CheckTransactions(func(context.Context, *client.Delivery) client.Decision { return client.Undecided }))
	require.NoError(b, err)
	b.flood(p, "topic-0", 5000)
	for i := range 30 {
		topic := fmt.Sprint("topic-", i)
		b.consume(c, fmt.Sprint("failing-", i), topic, "", func(*client.Delivery) error { return client.DeadLetter(errors.New("no such mailbox")) })
		go p.SendInTransaction(b.Context(), &client.Message{Topic: topic, Body: []byte("x")}, func(context.Context, string) error { return b.hang(nil) })
	}
	for range 1000 {
		_, err := p.Send(b.Context(), &client.Message{Topic: "topic-1", Body: []byte("x"), Delay: 24 * time.Hour})
		require.NoError(b, err)
	}
	b.await("dead-letters/failing-0", "of 5,001 dead letters")
	for _, address := range []string{"dead-letters", "delayed", "transactions", "clients"} {
		b.await(address, " Next ")
	}
}

// BenchmarkPages loads pages over loopback from a crowded server.
func BenchmarkPages(b *testing.B) {
	s := crowded(b)
	s.fillLists()
	for _, address := range []string{"topics", "groups", "search?q=7", "applications/unowned"} {
		require.Regexp(b, `\d of [\d,]+\.| Next `, s.get(address).text(), "%s says what it leaves out", address)
	}
	for _, address := range []string{
		"", "topics", "topics?sort=stored", "topics/topic-7", "groups?sort=age", "groups/group-7", "search?q=7", "search?q=nowhere", "messages/tail?topic=topic-7",
		"messages/tail?topic=topic-0&sql=colour%3D'red'", s.get("messages?topic=topic-7").links("messages/broker-a")[0], "dead-letters",
		"dead-letters/failing-0", "delayed", "transactions", "clients", "nodes", "alarms", "applications/unowned", "changes",
	} {
		b.Run(cmp.Or(address, "overview"), func(b *testing.B) {
			var times []time.Duration
			var a answer
			for b.Loop() {
				began := time.Now()
				a = s.get(address)
				times = append(times, time.Since(began))
			}
			require.Equal(b, http.StatusOK, a.status)
			require.LessOrEqual(b, len(a.html), maxPage)
			slices.Sort(times)
			b.ReportMetric(times[len(times)*95/100].Seconds()*1000, "p95-ms")
			b.ReportMetric(float64(len(a.html))/1024, "KiB")
		})
	}
}

// window is how long one measurement takes. Each has one sample, and at least one reload of each page.
const window = 10 * time.Second

var reloadPeriod = regexp.MustCompile(`data-refresh="([1-9]\d*)"`)

// openPage is a page that is open in a browser of its own.
type openPage struct {
	*browser
	address string
	period  time.Duration
}

// BenchmarkOpenConsoles compares windows without consoles and with ten, which reload as their script would. An iteration takes two windows.
// The share of a core is that of the whole process, so it includes the readers' side of HTTP.
func BenchmarkOpenConsoles(b *testing.B) {
	s := crowded(b)
	var ten []openPage
	for _, address := range []string{
		"", "topics", "topics?sort=in", "topics/topic-7", "groups", "groups?sort=age", "groups/group-7", "dead-letters", "nodes", "messages/tail?topic=topic-7",
	} {
		seconds, err := strconv.Atoi(reloadPeriod.FindStringSubmatch(s.get(address).html)[1])
		require.NoError(b, err)
		ten = append(ten, openPage{s.another(), address, time.Duration(seconds) * time.Second})
	}
	b.Run("processor", func(b *testing.B) {
		without, with := compare(b, ten, func() float64 {
			before := processorTime(b)
			<-time.After(window)
			return 100 * float64(processorTime(b)-before) / float64(window)
		})
		b.ReportMetric(without, "idle-%core")
		b.ReportMetric(with-without, "consoles-%core")
	})
	b.Run("send-rate", func(b *testing.B) {
		s.act("topics-new", "name", "flood")
		p := s.producer()
		without, with := compare(b, ten, func() float64 {
			began, sent := time.Now(), 0
			for ; time.Since(began) < window; sent += 5000 {
				s.flood(p, "flood", 5000)
			}
			return float64(sent) / time.Since(began).Seconds()
		})
		b.ReportMetric(without, "msg/s")
		b.ReportMetric(100*with/without, "%with-consoles")
	})
}

// compare gives the means of a measurement without and with open pages. They take turns at going first, so that a drift cancels out.
func compare(b *testing.B, pages []openPage, measure func() float64) (without, with float64) {
	n := 0.0
	for open := false; b.Loop(); open, n = !open, n+1 {
		for _, open := range []bool{open, !open} {
			if open {
				with += whileOpen(b, pages, measure)
			} else {
				without += measure()
			}
		}
	}
	return without / n, with / n
}

// whileOpen measures while pages reload, spread evenly over their periods.
func whileOpen(b *testing.B, pages []openPage, measure func() float64) float64 {
	ctx, cancel := context.WithCancel(b.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	for i, p := range pages {
		readers.Go(func() {
			for wait := p.period * time.Duration(i+1) / time.Duration(len(pages)+1); ; wait = p.period {
				select {
				case <-ctx.Done():
					return
				case <-time.After(wait):
				}
				if status := p.get(p.address).status; status != http.StatusOK {
					b.Errorf("%s: status %d", p.address, status)
				}
			}
		})
	}
	return measure()
}

func processorTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
