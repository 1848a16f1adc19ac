package notify

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/mail"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
)

// The channels.
const (
	Webhook      = "webhook"
	Email        = "email"
	Alertmanager = "alertmanager"
	Slack        = "slack"
	DingTalk     = "dingtalk"
	Feishu       = "feishu"
	WeCom        = "wecom"
)

// Channels lists all notification channels.
var Channels = []string{Webhook, Email, Alertmanager, Slack, DingTalk, Feishu, WeCom}

// TakesSecret reports whether a channel signs or authenticates its requests.
func TakesSecret(channel string) bool {
	return channel != Email && channel != Slack && channel != WeCom
}

const (
	sendTime   = 15 * time.Second // for one HTTP request
	testTime   = 18 * time.Second // the console and the command wait for 20 s
	maxAddress = 2048
	maxSecret  = 1024
)

// ErrRejected is wrapped in the error of a working receiver that has rejected this message, but may accept others.
var ErrRejected = errors.New("message rejected")

// Options are the operator's settings.
type Options struct {
	Allow          []string // hosts and networks that HTTP may reach
	MailServer     string   // smtp://[user@]host[:port] or smtps://…; empty: no e-mail
	MailFrom       string
	MailPassword   string
	MailRoots      *x509.CertPool                                                       // nil: those of the system
	MailUnverified bool                                                                 // accept any certificate; only without a user
	Dial           func(ctx context.Context, network, address string) (net.Conn, error) // default: the machine's
}

// Target is where a message goes.
type Target struct {
	Channel string
	Address string // a URL, or an e-mail address
	Secret  string // signs or authenticates a request; may be empty
}

// Sender sends messages. It is safe for concurrent use.
type Sender struct {
	opts   Options
	allow  allowList
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	client *http.Client
	chats  pacer
	mailer *mailer // nil without a mail server
}

// New creates a sender. An error names the invalid setting.
func New(o Options) (s *Sender, err error) {
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	s = &Sender{opts: o, lookup: net.DefaultResolver.LookupNetIP, chats: pacer{limiters: map[string]*rate.Limiter{}}}
	for _, entry := range o.Allow {
		a, err := parseAllowed(entry)
		if err != nil {
			return nil, err
		}
		s.allow = append(s.allow, a)
	}
	s.client = &http.Client{
		CheckRedirect: checkRedirect,
		Transport: &http.Transport{ // without a proxy, which would connect for us unchecked
			DialContext: s.dial, DisableKeepAlives: true, TLSHandshakeTimeout: sendTime, MaxResponseHeaderBytes: maxResponse,
		},
	}
	if o.MailServer != "" {
		s.mailer, err = newMailer(&o)
	}
	return s, err
}

// Mails reports whether a mail server is configured.
func (s *Sender) Mails() bool { return s.mailer != nil }

// Usable lists the channels that the settings allow at least one address for.
func (s *Sender) Usable() []string {
	return slices.DeleteFunc(slices.Clone(Channels), func(c string) bool { return c == Email && !s.Mails() || c != Email && len(s.allow) == 0 })
}

// Check validates a target without using the network.
func (s *Sender) Check(t Target) error {
	switch {
	case !slices.Contains(Channels, t.Channel):
		return fmt.Errorf("%.40q is no channel: use one of %s", t.Channel, strings.Join(Channels, ", "))
	case len(t.Address) > maxAddress:
		return fmt.Errorf("the address has %d bytes, the limit is %d", len(t.Address), maxAddress)
	case Line(t.Secret, maxSecret) != t.Secret:
		return fmt.Errorf("the secret must be one line of at most %d bytes", maxSecret)
	case t.Secret != "" && !TakesSecret(t.Channel):
		return fmt.Errorf("the channel %s takes no secret", t.Channel)
	case t.Channel == Email && !s.Mails():
		return errors.New("there is no mail server: see the setting alarm-mail-server")
	case t.Channel == Email:
		if a, err := mail.ParseAddress(t.Address); err != nil || a.Address != t.Address {
			return fmt.Errorf("%.100q is no e-mail address like name@example.com", t.Address)
		}
		return nil
	}
	u, err := url.Parse(t.Address)
	ports := map[string]string{"http": "80", "https": "443"}
	if err != nil || ports[u.Scheme] == "" || u.Hostname() == "" {
		return errors.New("the address is no URL that begins with http:// or https://")
	}
	if !s.allow.mayPermit(u.Hostname(), portNumber(cmp.Or(u.Port(), ports[u.Scheme]))) {
		return fmt.Errorf("%.300q is %w", u.Host, ErrNotAllowed)
	}
	return nil
}

// Send returns nil once the target has accepted a message. Errors contain neither the secret nor the path of the URL. A slow mail server
// can take minutes.
func (s *Sender) Send(ctx context.Context, t Target, m *Message) error {
	return s.send(ctx, t, m, false)
}

// Test is like Send, for an interactive test. It returns within 18 s, and also tries a mail server that has recently refused the login.
func (s *Sender) Test(ctx context.Context, t Target, m *Message) error {
	ctx, cancel := context.WithTimeout(ctx, testTime)
	defer cancel()
	return s.send(ctx, t, m, true)
}

func (s *Sender) send(ctx context.Context, t Target, m *Message, test bool) error {
	if err := s.Check(t); err != nil {
		return err
	}
	if t.Channel == Email {
		return s.mail(ctx, t.Address, m, test)
	}
	return s.post(ctx, t, m)
}

// Redacted returns the target's address without path, query and user, because these parts of a chat's webhook URL are secret.
func (t Target) Redacted() string {
	if t.Channel == Email {
		return t.Address
	}
	u, err := url.Parse(t.Address)
	if err != nil {
		return ""
	}
	return u.Scheme + "://" + u.Host + "/…"
}
