package main

import (
	"bufio"
	"fmt"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
)

// inbox has the texts that reach a party of the story.
type inbox chan string

// await skips texts until one has all the parts.
func (in inbox) await(t *testing.T, parts ...string) {
	t.Helper()
	for limit := time.After(3 * time.Minute); ; {
		select {
		case text := <-in:
			if !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(text, p) }) {
				return
			}
			t.Log("skipped:", text)
		case <-limit:
			t.Fatalf("nothing came with %q", parts)
		}
	}
}

// serveMail takes mails on loopback, and gives recipient and text of each.
func serveMail(t *testing.T) (address string, mails inbox) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	mails = make(inbox, 1000)
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			c := textproto.NewConn(conn)
			c.PrintfLine("220 ready")
			for line, err := c.ReadLine(); err == nil && line != "QUIT"; line, err = c.ReadLine() {
				if line == "DATA" {
					c.PrintfLine("354 go on")
					if m, err := mail.ReadMessage(c.DotReader()); err == nil {
						text, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
						mails <- m.Header.Get("To") + "\n" + string(text)
					}
				}
				c.PrintfLine("250 ok")
			}
			c.PrintfLine("221 bye")
			c.Close()
		}
	}()
	return ln.Addr().String(), mails
}

// startShop runs Story.java, and gives what it prints and the function that has it go on.
func startShop(t *testing.T, classes, server string) (says inbox, goOn func()) {
	java := exec.CommandContext(t.Context(), "java", "-Xmx200m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home="+t.TempDir(), "-cp", classes,
		"metaq.interop.Story", server)
	in, err := java.StdinPipe()
	require.NoError(t, err)
	out, err := java.StdoutPipe()
	require.NoError(t, err)
	java.Stderr = java.Stdout
	require.NoError(t, java.Start())
	t.Cleanup(func() { java.Wait() })
	says = make(inbox, 1000)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			says <- lines.Text()
		}
	}()
	return says, func() { fmt.Fprintln(in) }
}

func TestTheStoryFromAnApplicationToADeadLetterAndBack(t *testing.T) {
	classes := os.Getenv("METAQ_JAVA_CLASSPATH")
	if classes == "" {
		t.Skip("needs the official Java client: METAQ_JAVA_CLASSPATH=$(test/interop/run classpath)")
	}
	hooks := make(inbox, 1000)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		hooks <- string(body)
	}))
	t.Cleanup(webhook.Close)
	mailServer, mails := serveMail(t)
	l := startLive(t, func(s *daemon.Settings) {
		s.SampleInterval, s.AlarmAllow, s.AlarmMailServer = 100*time.Millisecond, []string{webhook.Listener.Addr().String()}, "smtp://"+mailServer
	})

	// An administrator sets production up.
	session := l.typing(l.ok("access init --timeout 1m"), "access login admin")
	admin, api := " --timeout 1m --token-file "+l.saved(session), &apiclient.Client{Address: l.server, Token: strings.TrimSpace(session)}
	ada := l.signIn("ada", l.ok("access user add ada --role developer --email ada@example.com"+admin))
	l.ok("environment set --yes --file " + l.production() + admin)
	require.NoError(t, api.Do(t.Context(), "POST", "/receivers", map[string]string{"name": "pager", "channel": "webhook", "address": webhook.URL + "/hush"}, nil))

	// Ada's shop is told where to apply. A rule refuses her first try, and another one asks for a reviewer.
	shop, goOn := startShop(t, classes, l.server)
	shop.await(t, "refused", "https://mq.example.com/console/applications/new?kind=topic&name=shop-orders")
	const details = " --purpose Orders --rate 10"
	l.says(exitFailed, "rule team-prefix: the name is orders; what passes: a name that matches (shop|pay)-", "apply topic orders"+details+ada)
	l.says(exitDone, "waits for an operator", "apply topic shop-orders --queues 4 --retention-hours 72"+details+ada)
	var seen approval.Application
	l.json("application show topic shop-orders"+admin, &seen)
	hooks.await(t, "review-pending", seen.Version)
	l.says(exitFailed, "nothing was decided", "approve topic shop-orders --if-version 0123"+admin)
	require.Contains(t, l.ok("approve topic shop-orders --if-version "+seen.Version+admin), "approved")
	mails.await(t, "ada@example.com", "admin has approved the application for topic shop-orders")
	require.Contains(t, l.ok("apply producer shop"+details+ada), "approved")
	require.Contains(t, l.ok("apply group billing"+details+ada), "approved")

	// Her consumer fails until the message is dead.
	goOn()
	shop.await(t, "sent SEND_OK")
	shop.await(t, "failed order 1")
	shop.await(t, "failed order 1")
	hooks.await(t, "dead-letters", "billing", "MAX_ATTEMPTS")
	mails.await(t, "ada@example.com", "billing", "MAX_ATTEMPTS")

	// She mends it, and the dead letter is sent again.
	goOn()
	shop.await(t, "mended")
	dead, err := apiclient.All[deadletters.DeadLetter](t.Context(), api, "/dead-letters/billing", 1)
	require.NoError(t, err)
	require.Len(t, dead, 1)
	require.NoError(t, api.Do(t.Context(), "POST", fmt.Sprintf("/dead-letters/billing/%s/%d/resend", dead[0].Shard, dead[0].Position), nil, nil))
	shop.await(t, "consumed order 1")

	var events []audit.Event
	var trail []string
	l.json("audit"+ada, &events)
	for _, e := range slices.Backward(events) {
		trail = append(trail, fmt.Sprintf("%s: %s %s %s", e.User, e.Action, e.Kind, e.Name))
	}
	require.Equal(t, []string{
		": create user admin", "admin: create user ada", "admin: update environment production", "admin: set receiver pager",
		"ada: refuse application topic/orders", "ada: apply application topic/shop-orders",
		"admin: create topic shop-orders", "admin: approve application topic/shop-orders", "ada: apply application producer/shop",
		"ada: create group billing", "ada: apply application group/billing", "admin: read messages topic %DLQ%billing", "admin: resend dead letter group billing",
	}, trail)
	require.NotRegexp(t, "hush|argon2|mq_", fmt.Sprint(events))
}
