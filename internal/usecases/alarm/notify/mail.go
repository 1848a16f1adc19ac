package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	gomail "github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"
)

const (
	mailBytes = 256 << 10
	mailConns = 4 // concurrent connections: one outage may concern hundreds of owners

	loginTime = time.Minute // from the connection to the answer to AUTH
	// submitTime limits a mail transaction up to the reply to the final dot. A client that gives up earlier causes duplicates (RFC 5321,
	// 4.5.3.2.6).
	submitTime = 10 * time.Minute
	quitTime   = 2 * time.Second
	// permanentPause follows a 5xx answer. Frequent attempts with a stale password or a dead address can lock the account.
	permanentPause = time.Hour
)

// mailer is the operator's mail server.
type mailer struct {
	address  string
	tls      *tls.Config
	implicit bool // TLS from the first byte; else STARTTLS if it is offered
	user     string
	password string
	from     *mail.Address
	permits  chan struct{}
	refused  atomic.Pointer[refusedLogin]
}

// refusedLogin suspends the mail of all receivers, because they share the account.
type refusedLogin struct {
	err   error
	until time.Time
}

func newMailer(o *Options) (*mailer, error) {
	u, err := url.Parse(o.MailServer)
	ports := map[string]string{"smtp": "25", "smtps": "465"}
	if err != nil || ports[u.Scheme] == "" || u.Hostname() == "" {
		return nil, errors.New("alarm-mail-server: use smtp://[USER@]HOST[:PORT] or smtps://[USER@]HOST[:PORT]")
	}
	switch _, hasPassword := u.User.Password(); {
	case hasPassword:
		return nil, errors.New("alarm-mail-server: clients can read settings, so put the password into alarm-mail-password-file")
	case o.MailUnverified && u.User != nil:
		return nil, errors.New("alarm-mail-verify: false would send the password to an unverified server: " +
			"put the server's certificate into alarm-mail-ca-file, or remove the user from alarm-mail-server")
	case o.MailUnverified && o.MailRoots != nil:
		return nil, errors.New("alarm-mail-verify: false would ignore alarm-mail-ca-file: remove one of the two settings")
	}
	m := &mailer{
		address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme])), implicit: u.Scheme == "smtps",
		tls:  &tls.Config{ServerName: u.Hostname(), RootCAs: o.MailRoots, InsecureSkipVerify: o.MailUnverified},
		user: u.User.Username(), password: o.MailPassword, permits: make(chan struct{}, mailConns),
	}
	if m.from, err = mail.ParseAddress(o.MailFrom); err != nil {
		return nil, fmt.Errorf("alarm-mail-from: %w", err)
	}
	return m, nil
}

// mail sends one mail. A test tries the login even if that was refused a short while ago.
func (s *Sender) mail(ctx context.Context, to string, m *Message, test bool) error {
	select {
	case s.mailer.permits <- struct{}{}:
		defer func() { <-s.mailer.permits }()
	case <-ctx.Done():
		return fmt.Errorf("wait for the mail server: %w", ctx.Err())
	}
	if r := s.mailer.refused.Load(); r != nil && !test && time.Now().Before(r.until) {
		return fmt.Errorf("mail is suspended until %s, or until a test succeeds: %w", r.until.UTC().Format(time.RFC3339), r.err)
	}
	conn, err := s.connect(ctx, s.mailer.address)
	if err != nil {
		return fmt.Errorf("reach the mail server: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	client, session, err := s.mailer.login(ctx, conn)
	if err != nil {
		return s.mailer.loginFailed(err)
	}
	s.mailer.refused.Store(nil)
	if err := client.SendWithSMTPClient(session, s.mailer.compose(to, m)); err != nil {
		return s.mailer.submitFailed(ctx, to, err)
	}
	conn.SetDeadline(time.Now().Add(quitTime))
	_ = session.Quit() // the mail is accepted, and must not be sent again
	return nil
}

func (m *mailer) domain() string { return m.from.Address[strings.LastIndex(m.from.Address, "@")+1:] }

func (m *mailer) compose(to string, message *Message) *gomail.Msg {
	letter := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	letter.FromMailAddress(m.from)
	letter.ToMailAddress(&mail.Address{Address: to})
	letter.Subject(message.title())
	letter.SetMessageIDWithValue(rand.Text() + "@" + m.domain())
	letter.SetGenHeader("Auto-Submitted", "auto-generated")
	letter.SetBodyString(gomail.TypeTextPlain, message.text(mailBytes, func(s string) string { return s }))
	return letter
}

// login greets the server, starts TLS and authenticates.
func (m *mailer) login(ctx context.Context, conn net.Conn) (*gomail.Client, *smtp.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // the library has one timeout for all steps
	options := []gomail.Option{
		gomail.WithHELO(m.domain()), gomail.WithTLSPolicy(gomail.TLSOpportunistic), gomail.WithTLSConfig(m.tls), gomail.WithTimeout(submitTime),
		gomail.WithoutNoop(), gomail.WithoutRset(),
		gomail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) {
			if m.implicit {
				return tls.Client(conn, m.tls), nil
			}
			return conn, nil
		}),
	}
	if m.implicit {
		options = append(options, gomail.WithSSL())
	}
	if m.user != "" {
		options = append(options, gomail.WithSMTPAuthCustom(&passwordAuth{user: m.user, password: m.password}))
	}
	client, err := gomail.NewClient(m.tls.ServerName, options...)
	if err != nil {
		return nil, nil, err
	}
	session, err := client.DialToSMTPClientWithContext(ctx)
	if err != nil && !isPermanent(err) {
		err = cmp.Or(ctx.Err(), err)
	}
	return client, session, err
}

// passwordAuth is PLAIN, or LOGIN if the server offers only that. Both refuse a connection without TLS, except on loopback. The library's
// own choice would prefer NTLM or CRAM-MD5, and use them without TLS.
type passwordAuth struct {
	smtp.Auth
	user, password string
}

func (a *passwordAuth) Start(server *smtp.ServerInfo) (string, []byte, error) {
	offers := func(name string) bool {
		return slices.ContainsFunc(server.Auth, func(offered string) bool { return strings.EqualFold(offered, name) })
	}
	a.Auth = smtp.PlainAuth("", a.user, a.password, server.Name, false)
	if offers("LOGIN") && !offers("PLAIN") {
		a.Auth = smtp.LoginAuth(a.user, a.password, server.Name, false)
	}
	return a.Auth.Start(server)
}

func isPermanent(err error) bool {
	answer, ok := errors.AsType[*textproto.Error](err)
	return ok && answer.Code/100 == 5
}

// loginFailed explains an error of login, and suspends mail after a permanent one.
func (m *mailer) loginFailed(err error) error {
	err = fmt.Errorf("mail through %s: %w", m.address, err)
	switch _, unverified := errors.AsType[*tls.CertificateVerificationError](err); {
	case unverified && m.user == "":
		return fmt.Errorf("%w: put its certificate or authority into alarm-mail-ca-file, or set alarm-mail-verify=false", err)
	case unverified:
		return fmt.Errorf("%w: put its certificate or authority into alarm-mail-ca-file, and use a host name that the certificate has", err)
	case errors.Is(err, smtp.ErrUnencrypted):
		return fmt.Errorf("%w: the password needs TLS, so give alarm-mail-server a port with STARTTLS, or use smtps://", err)
	case isPermanent(err):
		m.refused.Store(&refusedLogin{err, time.Now().Add(permanentPause)})
	}
	return err
}

// submitFailed decides whether an error after the login concerns the message, the receiver, or only this attempt.
func (m *mailer) submitFailed(ctx context.Context, to string, cause error) error {
	step, ok := errors.AsType[*gomail.SendError](cause)
	permanent, afterDot := ok && step.ErrorCode()/100 == 5, ok && step.Reason == gomail.ErrSMTPDataClose
	cause = withoutAddress(cause.Error(), to)
	err := fmt.Errorf("mail through %s: %w", m.address, cause)
	switch {
	case permanent && afterDot:
		return fmt.Errorf("%w: %w", ErrRejected, err)
	case permanent:
		return &pauseError{err, permanentPause}
	case afterDot && step.ErrorCode() == 0:
		return fmt.Errorf("%s has not confirmed the mail, which may still arrive: %w", m.address, cmp.Or(ctx.Err(), cause))
	case ctx.Err() != nil:
		return fmt.Errorf("mail through %s: %w", m.address, ctx.Err())
	}
	return err
}

// withoutAddress makes an error without the recipient: every role can read the outbox, but only administrators see the addresses of users.
func withoutAddress(text, to string) error {
	text, _, _ = strings.Cut(text, ", affected ") // the library appends the recipient and the message ID
	return errors.New(strings.ReplaceAll(text, to, "…"))
}
