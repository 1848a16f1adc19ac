package grpcapi

import (
	"context"
	"encoding/hex"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// The headers of a call. Only the client ID is required.
const (
	headerClientID      = "x-mq-client-id"
	headerLanguage      = "x-mq-language"
	headerVersion       = "x-mq-client-version"
	headerNamespace     = "x-mq-namespace"
	headerDateTime      = "x-mq-date-time" // signed, and never parsed: most clients write local time and call it UTC
	headerAuthorization = "authorization"
	headerForwardedFor  = "x-forwarded-for"
)

func header(ctx context.Context, name string) string {
	return first(metadata.ValueFromIncomingContext(ctx, name))
}

func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// parseAuthorization reads "MQv2-HMAC-SHA1 Credential=KEY[/REGION/SERVICE], SignedHeaders=…, Signature=HEX".
func parseAuthorization(value string) (accessKey string, signature []byte) {
	_, fields, _ := strings.Cut(value, " ")
	for field := range strings.SplitSeq(fields, ",") {
		switch name, text, _ := strings.Cut(strings.TrimSpace(field), "="); name {
		case "Credential":
			accessKey, _, _ = strings.Cut(text, "/")
		case "Signature":
			signature, _ = hex.DecodeString(text) // a damaged one matches no key
		}
	}
	return accessKey, signature
}

// unsigned returns the identity of a call without its signature. The certificate of a trusted proxy does not count for that proxy's clients.
func (c *connection) unsigned(ctx context.Context) broker.Identity {
	if !c.proxy {
		return c.Identity()
	}
	hops := metadata.ValueFromIncomingContext(ctx, headerForwardedFor)
	if hops == nil {
		return c.Identity()
	}
	return broker.Identity{Protocol: admission.GRPC, Addr: c.server.opts.Proxies.Client(hops)}
}

// authenticate returns the identity of a call. A signature counts before a certificate.
func (c *connection) authenticate(unsigned broker.Identity, authorization, dateTime string) broker.Identity {
	accessKey, signature := parseAuthorization(authorization)
	if accessKey == "" { // as the Python client sends it when it has none
		return unsigned
	}
	id := broker.Identity{Protocol: admission.GRPC, Addr: unsigned.Addr}
	user, key := c.server.catalog.KeyThatSigned(accessKey, []byte(dateTime), signature)
	if key == "" {
		id.Failure, id.Claimed = admission.WrongKey, user
		return id
	}
	id.User, id.Key = user, key
	return id
}

// identify authenticates a call, and slows down guessing. It refuses a caller without valid credentials where those are required.
func (c *connection) identify(ctx context.Context) (broker.Identity, error) {
	s := c.server
	mode, unsigned := s.catalog.Config().Authentication, c.unsigned(ctx)
	if mode == config.AuthenticationOff && !s.catalog.Secured() {
		return unsigned, nil
	}
	authorization, from := header(ctx, headerAuthorization), unsigned.Addr.Addr()
	id := c.authenticate(unsigned, authorization, header(ctx, headerDateTime))
	if mode == config.AuthenticationObserved || mode == config.AuthenticationOff && id.Claimed == "" {
		return id, nil
	}
	if proven := c.proven.Load(); proven != nil && *proven == id.User && id.Key != admission.CertificateKey {
		return id, nil
	}
	if authorization != "" {
		s.opts.Listener.ThrottleAuthFailures(ctx, from, id.Failure == admission.WrongKey)
	}
	if id.User != "" {
		c.proven.Store(new(id.User))
	}
	return id, s.catalog.Admit(&broker.Caller{Identity: id}, admission.Connect, admission.Client.Any())
}
