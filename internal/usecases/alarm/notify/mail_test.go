package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"io"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// mailServer is an SMTP server in memory. Every connection of its senders leads to it.
type mailServer struct {
	tls        *tls.Config // self-signed, for example.com
	roots      *x509.CertPool
	implicit   bool
	noTLS      bool
	mechanisms string            // offered with TLS, or always with noTLS
	answers    map[string]string // by verb, or "." for the final dot; in place of a success
	scan       time.Duration     // before the answer to the final dot
	silent     bool

	mu       sync.Mutex
	commands []string // of all connections, with decoded logins
	letters  []string
}

// withMailServer runs a test with a fake clock.
func withMailServer(t *testing.T, test func(*testing.T, *mailServer)) {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	roots := x509.NewCertPool()
	roots.AddCert(certified.Certificate())
	synctest.Test(t, func(t *testing.T) {
		test(t, &mailServer{tls: &tls.Config{Certificates: certified.TLS.Certificates}, roots: roots, mechanisms: "PLAIN"})
	})
}

func (m *mailServer) sender(t *testing.T, o Options) *Sender {
	o.MailFrom, o.MailPassword = "MetaQ Alarms <metaq@mq.test>", "p"
	o.Dial = func(context.Context, string, string) (net.Conn, error) {
		client, near := net.Pipe()
		far, server := net.Pipe()
		relay := func(to, from net.Conn) { io.Copy(to, from); to.Close() } // a buffer: in TLS both sides may write at once
		go relay(far, near)
		go relay(near, far)
		go m.serve(server)
		return client, nil
	}
	s, err := New(o)
	require.NoError(t, err)
	return s
}

func (m *mailServer) record(list *[]string, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*list = append(*list, text)
}

// heard returns the commands since its last call, once all connections are idle.
func (m *mailServer) heard() string {
	synctest.Wait()
	commands := m.commands
	m.commands = nil
	return strings.Join(commands, "\n")
}

func (m *mailServer) serve(conn net.Conn) {
	defer conn.Close()
	c, secure := textproto.NewConn(conn), m.implicit
	if secure {
		c = textproto.NewConn(tls.Server(conn, m.tls))
	}
	if !m.silent {
		c.PrintfLine("220 ready")
	}
	for line, err := c.ReadLine(); err == nil && line != "QUIT"; line, err = c.ReadLine() { // QUIT gets no answer
		m.record(&m.commands, line)
		verb, rest, _ := strings.Cut(line, " ")
		answer := "250 ok"
		switch mechanism, _, _ := strings.Cut(rest, " "); {
		case verb == "EHLO" && (secure || m.noTLS):
			answer = "250-hello\r\n250 AUTH " + m.mechanisms
		case verb == "EHLO":
			answer = "250-hello\r\n250 STARTTLS"
		case verb == "STARTTLS":
			c.PrintfLine("220 go on")
			c, secure = textproto.NewConn(tls.Server(conn, m.tls)), true
			continue
		case verb == "AUTH" && !strings.Contains(m.mechanisms, mechanism):
			answer = "504 5.7.4 Unrecognized authentication type"
		case verb == "AUTH":
			answer = "235 welcome"
			if mechanism == "LOGIN" {
				m.ask(c, "Username:")
				m.ask(c, "Password:")
			}
		case verb == "DATA":
			c.PrintfLine("354 go on")
			letter, _ := c.ReadDotBytes()
			m.record(&m.letters, string(letter))
			<-time.After(m.scan)
			verb = "."
		}
		c.PrintfLine("%s", cmp.Or(m.answers[verb], answer))
	}
}

func (m *mailServer) ask(c *textproto.Conn, prompt string) {
	c.PrintfLine("334 %s", base64.StdEncoding.EncodeToString([]byte(prompt)))
	line, _ := c.ReadLine()
	answer, _ := base64.StdEncoding.DecodeString(line)
	m.record(&m.commands, prompt+string(answer))
}

var ann = Target{Channel: Email, Address: "ann@mq.test"}

func TestMail(t *testing.T) {
	withMailServer(t, func(t *testing.T, server *mailServer) {
		s, m := server.sender(t, Options{MailServer: "smtp://u@example.com", MailRoots: server.roots}), example()
		m.Alarms[0].Subject = "组\r\nBcc: other@mq.test"
		require.NoError(t, s.Send(t.Context(), ann, m), "although QUIT got no answer")
		require.Equal(t, "EHLO mq.test\nSTARTTLS\nEHLO mq.test\nAUTH PLAIN AHUAcA==\nMAIL FROM:<metaq@mq.test>\nRCPT TO:<ann@mq.test>\nDATA", server.heard())
		letter, err := mail.ReadMessage(strings.NewReader(server.letters[0]))
		require.NoError(t, err)
		subject, err := new(mime.WordDecoder).DecodeHeader(letter.Header.Get("Subject"))
		require.NoError(t, err)
		require.Equal(t, "[MetaQ prod C] FIRING lag: group 组  Bcc: other@mq.test", subject)
		for name, want := range map[string]string{
			"Bcc": "^$", "From": `^"MetaQ Alarms" <metaq@mq.test>$`, "Message-Id": `^<\w+@mq.test>$`, "Date": "2000", "Auto-Submitted": "auto-generated",
		} {
			require.Regexp(t, want, letter.Header.Get(name), name)
		}
		body, err := io.ReadAll(quotedprintable.NewReader(letter.Body))
		require.NoError(t, err)
		require.Contains(t, string(body), "滞后 "+markup)
		require.ErrorContains(t, s.Check(Target{Channel: Email, Address: "a@mq.test\r\nBcc: b@mq.test"}), "no e-mail address")
	})
}

func TestMailLogsInAsTheServerOffers(t *testing.T) {
	withMailServer(t, func(t *testing.T, server *mailServer) {
		send := func(url string) error {
			return server.sender(t, Options{MailServer: url, MailRoots: server.roots}).Send(t.Context(), ann, example())
		}
		server.mechanisms = "LOGIN XOAUTH2" // Microsoft 365
		require.NoError(t, send("smtp://u%40mq.test@example.com:587"))
		require.Contains(t, server.heard(), "STARTTLS\nEHLO mq.test\nAUTH LOGIN\nUsername:u@mq.test\nPassword:p\nMAIL")

		server.mechanisms, server.implicit = "GSSAPI NTLM LOGIN", true // Exchange
		require.NoError(t, send("smtps://u@example.com"))
		require.Regexp(t, "^EHLO mq.test\nAUTH LOGIN\nUsername:u\nPassword:p\nMAIL", server.heard())

		server.implicit, server.noTLS = false, true
		for _, server.mechanisms = range []string{"PLAIN", "LOGIN", "CRAM-MD5 NTLM"} {
			require.ErrorContains(t, send("smtp://u@example.com"), "the password needs TLS")
			require.Equal(t, "EHLO mq.test", server.heard())
		}
		require.NoError(t, send("smtp://example.com"))
	})
}

func TestMailThroughARelayWithItsOwnCertificate(t *testing.T) {
	withMailServer(t, func(t *testing.T, server *mailServer) {
		send := func(o Options) error { return server.sender(t, o).Send(t.Context(), ann, example()) }
		others := x509.NewCertPool()
		require.ErrorContains(t, send(Options{MailServer: "smtp://example.com", MailRoots: others}), "alarm-mail-ca-file, or set alarm-mail-verify=false")
		require.ErrorContains(t, send(Options{MailServer: "smtp://u@relay.test", MailRoots: server.roots}), "use a host name that the certificate has")
		require.NotRegexp(t, "AUTH|MAIL", server.heard())
		for _, o := range []Options{{MailServer: "smtp://example.com", MailRoots: server.roots}, {MailServer: "smtp://relay.test", MailUnverified: true}} {
			require.NoError(t, send(o))
			require.Contains(t, server.heard(), "STARTTLS\nEHLO mq.test\nMAIL")
		}
		for _, o := range []Options{{MailServer: "smtp://u@relay.test"}, {MailServer: "smtp://relay.test", MailRoots: others}} {
			o.MailUnverified, o.MailFrom = true, "metaq@mq.test"
			_, err := New(o)
			require.ErrorContains(t, err, "alarm-mail-verify")
		}
	})
}

func TestSlowMailServerGetsEachMailOnce(t *testing.T) {
	withMailServer(t, func(t *testing.T, server *mailServer) {
		const mails = 3 * mailConns // the last ones wait for their turn longer than one mail may take
		server.scan = 9 * time.Minute
		s, results := server.sender(t, Options{MailServer: "smtp://example.com", MailRoots: server.roots}), make(chan error)
		for range mails {
			go func() { results <- s.Send(t.Context(), ann, example()) }()
		}
		for range mails {
			require.NoError(t, <-results)
		}
		require.Equal(t, mails, strings.Count(server.heard(), "DATA"))

		began := time.Now()
		require.ErrorContains(t, s.Test(t.Context(), ann, example()), "may still arrive")
		require.Equal(t, testTime, time.Since(began))
		<-time.After(server.scan)
		synctest.Wait()

		server.silent, began = true, time.Now()
		require.ErrorIs(t, s.Send(t.Context(), ann, example()), context.DeadlineExceeded)
		require.Equal(t, loginTime, time.Since(began))
	})
}

func TestMailErrorsByStep(t *testing.T) {
	withMailServer(t, func(t *testing.T, server *mailServer) {
		s := server.sender(t, Options{MailServer: "smtp://u@example.com", MailRoots: server.roots})
		for _, c := range []struct {
			verb, answer string
			pause        time.Duration
		}{
			{"AUTH", "454 later", 0}, {"MAIL", "550 sender", permanentPause}, {"RCPT", "550 <ann@mq.test> unknown", permanentPause}, {"RCPT", "450 greylisted", 0},
			{".", "451 later", 0}, {".", "554 spam", 0},
		} {
			server.answers = map[string]string{c.verb: c.answer}
			err := s.Send(t.Context(), ann, example())
			require.ErrorContains(t, err, c.answer[strings.LastIndex(c.answer, " ")+1:])
			require.NotContains(t, err.Error(), "@")
			require.Equal(t, c.pause, RetryAfter(err), c.answer)
			require.Equal(t, c.answer == "554 spam", strings.HasPrefix(err.Error(), ErrRejected.Error()), c.answer)
			server.heard()
		}
	})
}

func TestRefusedLoginSuspendsAllMail(t *testing.T) {
	withMailServer(t, func(t *testing.T, server *mailServer) {
		server.answers = map[string]string{"AUTH": "535 5.7.3 Authentication unsuccessful"}
		s := server.sender(t, Options{MailServer: "smtp://u@example.com", MailRoots: server.roots})
		for minute := range 90 {
			require.ErrorContains(t, s.Send(t.Context(), Target{Channel: Email, Address: strings.Repeat("a", 1+minute%5) + "@mq.test"}, example()), "535")
			<-time.After(time.Minute)
		}
		require.Equal(t, 2, strings.Count(server.heard(), "AUTH"))

		server.answers = nil
		require.ErrorContains(t, s.Send(t.Context(), ann, example()), "suspended until 2000-01-01T02:00")
		require.NoError(t, s.Test(t.Context(), ann, example()))
		require.NoError(t, s.Send(t.Context(), ann, example()))
	})
}
