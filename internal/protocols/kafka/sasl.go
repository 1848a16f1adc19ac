package kafka

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/scram"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const (
	plainMechanism = "PLAIN"
	maxTokenBytes  = 512 << 10 // Kafka's sasl.server.max.receive.size
)

var (
	errMalformedSASL = refuse(code.SASLAuthenticationFailed,
		"the message of SASL is malformed, or asks for another user or for channel binding")
	errNotCurrent  = refuse(code.SASLAuthenticationFailed, "the key is unknown, and this node has not caught up with the control shard")
	errNoHandshake = refuse(code.IllegalSASLState, "SaslAuthenticate has come without a SaslHandshake")
	// Kafka lets a connection sign in again only if its session has a lifetime. Here each request checks that the key is still valid.
	errSignedIn = refuse(code.IllegalSASLState, "the connection has signed in already, and its session does not expire")
)

// signIn is the state of SASL on a connection.
type signIn struct {
	mechanism  string
	bareTokens bool // the handshake had version 0
	done       *broker.Identity

	// These are set by the first message of SCRAM.
	user, header, nonce string
	transcript          string // the AuthMessage so far
}

// identity returns the identity of the connection's requests. SASL takes precedence over a certificate.
func (c *connection) identity() broker.Identity {
	if c.server.catalog.Config().Authentication == config.AuthenticationOff || c.signIn.done == nil {
		return c.Identity()
	}
	return *c.signIn.done
}

// underWay reports whether the handshake has succeeded, and the sign-in has not ended yet.
func (s *signIn) underWay() bool { return s.mechanism != "" && s.done == nil }

func (c *call) saslHandshake(in *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	if c.signIn.done != nil {
		out.ErrorCode, _ = c.refuseSignIn(errSignedIn)
		return
	}
	out.SupportedMechanisms = append([]string{plainMechanism}, slices.Sorted(maps.Keys(scram.Mechanisms))...)
	if !slices.Contains(out.SupportedMechanisms, in.Mechanism) { // the connection stays, because franz-go tries its next mechanism on it
		out.ErrorCode, _ = c.refuseSignIn(refuse(code.UnsupportedSASLMechanism, "MetaQ does not have the mechanism %.40q: use one of %s",
			in.Mechanism, strings.Join(out.SupportedMechanisms, ", ")))
		return
	}
	c.signIn.mechanism, c.signIn.bareTokens = in.Mechanism, in.Version == 0
}

func (c *call) saslAuthenticate(in *kmsg.SASLAuthenticateRequest, out *kmsg.SASLAuthenticateResponse) {
	var err error
	switch {
	case c.signIn.done != nil:
		err = errSignedIn
	case c.signIn.mechanism == "":
		err = errNoHandshake
	default:
		out.SASLAuthBytes, err = c.evaluateToken(in.SASLAuthBytes)
		c.closing, c.silent = err, errors.Is(err, errNotCurrent) // Java never repeats a refused sign-in, but it does reconnect
	}
	out.ErrorCode, out.ErrorMessage = c.refuseSignIn(err)
}

// serveBareToken is serve for a token after version 0 of the handshake. Such a token and its answer have only their size in front, so
// the end of the connection is the only refusal.
func (c *call) serveBareToken() ([]byte, error) {
	answer, err := c.evaluateToken(c.frame.Bytes[sizeBytes:])
	c.refuseSignIn(err)
	c.server.counts.count(outcome{kmsg.SASLAuthenticate, c.code})
	if err != nil {
		return nil, err
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...), nil
}

// interruptSignIn refuses a request that comes in place of a token, and ends the connection.
func (c *call) interruptSignIn(request kmsg.Request, response kmsg.Response) {
	c.closing = refuse(code.IllegalSASLState, "the request %s has come in the middle of the sign-in", kmsg.NameForKey(request.Key()))
	result, text := c.refuseSignIn(c.closing)
	c.fillRefusal(request, response, result, text)
}

// refuseSignIn is explain for the requests of SASL, and logs the error. It logs only the names of users who exist, because another name
// may be a secret in the wrong field.
func (c *call) refuseSignIn(err error) (int16, *string) {
	if err != nil {
		var user string
		if id := c.signIn.done; id != nil {
			user = cmp.Or(id.User, id.Claimed, "(unknown)")
		}
		c.server.log.Warn("a sign-in of a Kafka client is refused", "remote", c.RemoteAddr().String(), "client", shortText(c.clientID),
			"mechanism", c.signIn.mechanism, "user", user, "error", err)
	}
	return c.explain(ofCluster, err)
}

// evaluateToken takes the next step of a sign-in that is under way.
func (c *call) evaluateToken(token []byte) (_ []byte, err error) {
	var answer string
	switch s := &c.signIn; {
	case len(token) > maxTokenBytes:
		err = refuse(code.SASLAuthenticationFailed, "the message of SASL has %d bytes, the limit is %d", len(token), maxTokenBytes)
	case s.mechanism == plainMechanism:
		err = c.signInPlain(string(token))
	case s.transcript == "":
		answer, err = s.beginSCRAM(string(token))
	default:
		answer, err = c.finishSCRAM(string(token))
	}
	if id := c.signIn.done; id != nil && id.Key == "" && !c.server.opts.Current() {
		return nil, errNotCurrent
	}
	return []byte(answer), err
}

// signInPlain leaves it to admission whether a client with a wrong secret stays as an anonymous one.
func (c *call) signInPlain(text string) error {
	fields := strings.Split(text, "\x00")
	if len(fields) != 3 || fields[0] != "" && fields[0] != fields[1] {
		return errMalformedSASL
	}
	c.signIn.done = new(c.SignInWithSecret(fields[1], fields[2]))
	if id := c.signIn.done; id.Key == "" && !c.server.catalog.Permits(&broker.Caller{Identity: *id}, admission.Connect, admission.Client.Any()) {
		return refuse(code.SASLAuthenticationFailed, "%s", id.Failure)
	}
	return nil
}

var unescapeName = strings.NewReplacer("=2C", ",", "=3D", "=")

// beginSCRAM answers "n,[a=USER],n=USER,r=NONCE[,extensions]".
func (s *signIn) beginSCRAM(text string) (string, error) {
	fields := strings.SplitN(text, ",", 5)
	if len(fields) < 4 || fields[0] != "n" && fields[0] != "y" {
		return "", errMalformedSASL
	}
	name, named := strings.CutPrefix(fields[2], "n=")
	nonce, ok := strings.CutPrefix(fields[3], "r=")
	if !named || !ok || fields[1] != "" && fields[1] != "a="+name {
		return "", errMalformedSASL
	}
	s.user, s.header, s.nonce = unescapeName.Replace(name), fields[0]+","+fields[1]+",", nonce+rand.Text()
	answer := fmt.Sprintf("r=%s,s=%s,i=%d", s.nonce, base64.StdEncoding.EncodeToString(scram.Salt(s.user)), scram.Iterations)
	s.transcript = text[len(s.header):] + "," + answer + ","
	return answer, nil
}

// finishSCRAM answers "c=HEADER,r=NONCE[,extensions],p=PROOF".
func (c *call) finishSCRAM(text string) (string, error) {
	s := &c.signIn
	signed, encoded, _ := strings.Cut(text, ",p=")
	proof, err := base64.StdEncoding.DecodeString(encoded)
	fields := strings.SplitN(signed, ",", 3)
	// librdkafka before 2.6.1 repeats its own nonce in front, which Kafka accepts too.
	if err != nil || len(fields) < 2 || fields[0] != "c="+base64.StdEncoding.EncodeToString([]byte(s.header)) || !strings.HasSuffix(fields[1], s.nonce) {
		return "", errMalformedSASL
	}
	user, key, signature := c.server.catalog.KeyThatProved(s.user, s.mechanism, s.transcript+signed, proof)
	s.done = new(c.SignIn(user, key))
	if key == "" {
		return "", refuse(code.SASLAuthenticationFailed, "%s. A key from before the server had Kafka's protocol works only with PLAIN", admission.WrongKey)
	}
	return "v=" + base64.StdEncoding.EncodeToString(signature), nil
}
