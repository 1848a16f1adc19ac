package signon

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/usecases/access"
)

const (
	requestTime = 10 * time.Second // of a request to the provider
	maxWaiting  = 32               // sign-ins that wait for the provider; anybody can begin one
	maxAnswer   = 1 << 20          // bytes of an answer of the provider
)

// Options have the values of the settings whose names begin with "oidc-".
type Options struct {
	Issuer, ClientID, ClientSecret string
	Scopes                         []string // besides openid
	NameClaim, GroupsClaim         string
	Roles                          map[string]admission.Role // by group; "*" is everybody
	Log                            *slog.Logger              // for failed sign-ins, which come at any rate
}

// Provider is the client of one OpenID Connect provider.
type Provider struct {
	opts       Options
	client     *http.Client
	discovered atomic.Pointer[oidc.Provider]
	waiting    atomic.Int32
}

// New creates a client. It connects at the first sign-in, so the server starts while the provider is down.
func New(o Options) *Provider {
	transport := boundedTransport{&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}}
	return &Provider{opts: o, client: &http.Client{Timeout: requestTime, Transport: transport}}
}

// boundedTransport limits answers, which the OpenID library reads whole.
type boundedTransport struct{ next http.RoundTripper }

func (t boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.next.RoundTrip(r)
	if err == nil {
		answer.Body = struct {
			io.Reader
			io.Closer
		}{bounded.Reader(answer.Body, maxAnswer), answer.Body}
	}
	return answer, err
}

// Attempt is one sign-in.
type Attempt struct {
	// Secret is the PKCE verifier, from which state and nonce are derived. Only the browser keeps it.
	Secret string
	// ReturnURL is where the provider sends the browser back.
	ReturnURL string
}

// NewSecret makes the secret of an Attempt.
func NewSecret() string { return oauth2.GenerateVerifier() }

func (a Attempt) derive(purpose string) string {
	sum := sha256.Sum256([]byte(purpose + " " + a.Secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (a Attempt) matches(purpose, value string) bool {
	return a.Secret != "" && subtle.ConstantTimeCompare([]byte(a.derive(purpose)), []byte(value)) == 1
}

// Begin returns the address at which the browser signs in.
func (p *Provider) Begin(ctx context.Context, a Attempt) (address string, err error) {
	err = p.withProvider(ctx, a, func(_ context.Context, _ *oidc.Provider, config *oauth2.Config) error {
		address = config.AuthCodeURL(a.derive("state"), oidc.Nonce(a.derive("nonce")), oauth2.S256ChallengeOption(a.Secret))
		return nil
	})
	return address, err
}

// Finish checks the query with which the browser has returned, and says who has signed in.
func (p *Provider) Finish(ctx context.Context, a Attempt, query url.Values) (person access.Person, err error) {
	if !a.matches("state", query.Get("state")) {
		return person, rejected("this sign-in was not begun in this browser, has taken too long, or a later one has replaced it")
	}
	if code := query.Get("error"); code != "" {
		return person, rejected("the provider has refused the sign-in: %.100s %.300s", code, query.Get("error_description"))
	}
	err = p.withProvider(ctx, a, func(ctx context.Context, provider *oidc.Provider, config *oauth2.Config) error {
		token, err := config.Exchange(ctx, query.Get("code"), oauth2.VerifierOption(a.Secret))
		if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text may quote the request, with the client secret
			return rejected("the provider has not accepted the code: %s %.40s; for invalid_client, check oidc-client-id and oidc-client-secret-file", e.Response.Status, e.ErrorCode)
		} else if err != nil {
			return unavailable(err)
		}
		person, err = p.identify(ctx, a, provider, token)
		return err
	})
	return person, err
}

func (p *Provider) identify(ctx context.Context, a Attempt, provider *oidc.Provider, token *oauth2.Token) (access.Person, error) {
	raw, _ := token.Extra("id_token").(string) // a missing one fails the verification
	id, err := provider.Verifier(&oidc.Config{ClientID: p.opts.ClientID}).Verify(ctx, raw)
	var c claims
	switch {
	case err != nil:
	case !a.matches("nonce", id.Nonce):
		err = errors.New("it belongs to another sign-in")
	case id.Subject == "":
		err = errors.New("it has no subject")
	default:
		err = id.Claims(&c)
	}
	if err != nil {
		return access.Person{}, rejected("the provider's ID token is not valid: %.300v", err)
	}
	var unanswered error
	if lacksName := c.find(p.opts.NameClaim) == nil; (lacksName || p.usesGroups() && c.find(p.opts.GroupsClaim) == nil) && provider.UserInfoEndpoint() != "" {
		var more claims // many providers keep ID tokens small
		info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(token))
		if err == nil {
			err = info.Claims(&more)
		}
		switch {
		case err != nil && lacksName:
			return access.Person{}, unavailable(fmt.Errorf("its ID token has no claim %q, and its userinfo endpoint fails: %w", p.opts.NameClaim, err))
		case err != nil: // AD FS refuses tokens for the client's own resource
			unanswered = err
		case info.Subject != id.Subject:
			return access.Person{}, rejected("the provider describes another person than its ID token")
		}
		c = c.completedBy(more)
	}
	person, err := p.person(id.Issuer+" "+id.Subject, c)
	if unanswered != nil {
		person.GroupsUnknown += fmt.Sprintf(", and its userinfo endpoint fails (%.100v)", unanswered)
	}
	return person, err
}

// withProvider calls f with the provider's description, which is fetched once.
func (p *Provider) withProvider(ctx context.Context, a Attempt, f func(context.Context, *oidc.Provider, *oauth2.Config) error) (err error) {
	defer p.waiting.Add(-1)
	if p.waiting.Add(1) > maxWaiting {
		return refusal.New(refusal.Throttled, "%d sign-ins are waiting for the provider, which is the limit: try again in a moment", maxWaiting)
	}
	defer func() {
		if err != nil {
			p.opts.Log.Warn("a single sign-on has failed", "error", err)
		}
	}()
	ctx = oidc.ClientContext(ctx, p.client)
	provider := p.discovered.Load()
	if provider == nil {
		if provider, err = oidc.NewProvider(ctx, p.opts.Issuer); err != nil {
			return unavailable(err)
		}
		p.discovered.Store(provider)
	}
	scopes := slices.DeleteFunc(slices.Clone(p.opts.Scopes), func(s string) bool { return s == oidc.ScopeOpenID })
	return f(ctx, provider, &oauth2.Config{
		ClientID: p.opts.ClientID, ClientSecret: p.opts.ClientSecret, Endpoint: provider.Endpoint(), RedirectURL: a.ReturnURL,
		Scopes: append([]string{oidc.ScopeOpenID}, scopes...),
	})
}

func rejected(format string, args ...any) error {
	return &refusal.Error{Reason: refusal.Unauthenticated, Text: strings.TrimSpace(fmt.Sprintf(format, args...)), Next: "Sign in again."}
}

func unavailable(err error) error {
	return &refusal.Error{
		Reason: refusal.Unavailable, Text: fmt.Sprintf("ask the sign-on provider: %.300v", err), Setting: "oidc-issuer",
		Next: "Try again, or sign in with a password. If it persists, check the provider and the setting.",
	}
}
