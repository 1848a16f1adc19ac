package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/smtp"
	"net/textproto"
	"net/url"
	"strings"
	"time"
)

const (
	mailBytes = 256 << 10
	mailConns = 4 // at a time: one outage may concern hundreds of owners
)

// mailer is the operator's mail server.
type mailer struct {
	address  string
	tls      *tls.Config
	implicit bool      // TLS from the first byte; else STARTTLS if it is offered
	auth     smtp.Auth // may be nil; it sends no password in the clear, except on loopback
	from     *mail.Address
	turns    chan struct{}
}

func newMailer(o *Options) (*mailer, error) {
	u, err := url.Parse(o.MailServer)
	ports := map[string]string{"smtp": "25", "smtps": "465"}
	if err != nil || ports[u.Scheme] == "" || u.Hostname() == "" {
		return nil, errors.New("alarm-mail-server: use smtp://[USER@]HOST[:PORT] or smtps://[USER@]HOST[:PORT]")
	}
	if _, has := u.User.Password(); has {
		return nil, errors.New("alarm-mail-server: clients can read settings, so put the password into alarm-mail-password-file")
	}
	m := &mailer{
		address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme])), implicit: u.Scheme == "smtps",
		tls: &tls.Config{ServerName: u.Hostname()}, turns: make(chan struct{}, mailConns),
	}
	if u.User != nil {
		m.auth = smtp.PlainAuth("", u.User.Username(), o.MailPassword, u.Hostname())
	}
	if m.from, err = mail.ParseAddress(o.MailFrom); err != nil {
		return nil, fmt.Errorf("alarm-mail-from: %w", err)
	}
	return m, nil
}

func (s *Sender) mail(ctx context.Context, to string, m *Message) error {
	select {
	case s.mailer.turns <- struct{}{}:
		defer func() { <-s.mailer.turns }()
	case <-ctx.Done():
		return fmt.Errorf("wait for the mail server: %w", ctx.Err())
	}
	conn, err := s.connect(ctx, s.mailer.address)
	if err != nil {
		return fmt.Errorf("reach the mail server: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := s.mailer.submit(conn, to, s.mailer.compose(to, m)); err != nil {
		return fmt.Errorf("mail through %s: %w", s.mailer.address, cmp.Or(ctx.Err(), err))
	}
	return nil
}

func (m *mailer) domain() string { return m.from.Address[strings.LastIndex(m.from.Address, "@")+1:] }

func (m *mailer) compose(to string, message *Message) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "From: %s\r\nTo: %s\r\nSubject: %s\r\nDate: %s\r\nMessage-ID: <%s@%s>\r\n",
		m.from, to, mime.BEncoding.Encode("utf-8", message.title()), time.Now().Format(time.RFC1123Z), rand.Text(), m.domain())
	b.WriteString("Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n" +
		"Content-Transfer-Encoding: quoted-printable\r\n\r\n")
	body := quotedprintable.NewWriter(&b)
	fmt.Fprint(body, message.text(mailBytes, func(s string) string { return s }))
	_ = body.Close() // a buffer takes everything
	return b.Bytes()
}

func (m *mailer) login(conn net.Conn) (*smtp.Client, error) {
	if m.implicit {
		conn = tls.Client(conn, m.tls)
	}
	c, err := smtp.NewClient(conn, m.tls.ServerName)
	if err != nil {
		return nil, err
	}
	if err := c.Hello(m.domain()); err != nil {
		return nil, err
	}
	if offered, _ := c.Extension("STARTTLS"); offered && !m.implicit {
		if err := c.StartTLS(m.tls); err != nil {
			return nil, err
		}
	}
	if m.auth == nil {
		return c, nil
	}
	return c, c.Auth(m.auth)
}

func (m *mailer) submit(conn net.Conn, to string, letter []byte) error {
	c, err := m.login(conn)
	if err != nil {
		return err
	}
	if err := c.Mail(m.from.Address); err != nil {
		return err
	}
	if err := c.Rcpt(to); err != nil {
		return err
	}
	w, err := c.Data()
	if err != nil {
		return err
	}
	if _, err := w.Write(letter); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		if answer, ok := errors.AsType[*textproto.Error](err); ok && answer.Code/100 == 5 {
			return fmt.Errorf("%w: %w", ErrRejected, err)
		}
		return err
	}
	_ = c.Quit() // the mail is accepted, and must not be sent again
	return nil
}
