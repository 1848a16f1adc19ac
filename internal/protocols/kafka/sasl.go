package kafka

import (
	"crypto/rand"
	"encoding/base64"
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

const plainMechanism = "PLAIN"

var errMalformedSASL = refuse(code.SASLAuthenticationFailed, "the message of SASL is malformed, or asks for another user or for channel binding")

// signIn is the state of SASL on a connection.
type signIn struct {
	mechanism string
	done      *broker.Identity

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

func (c *call) saslHandshake(in *kmsg.SASLHandshakeRequest, out *kmsg.SASLHandshakeResponse) {
	out.SupportedMechanisms = append([]string{plainMechanism}, slices.Sorted(maps.Keys(scram.Mechanisms))...)
	switch {
	case in.Version == 0: // its tokens have no frames; only Kafka before 1.0 needs that
		out.ErrorCode = c.fail(ofCluster, code.UnsupportedVersion)
	case c.signIn.mechanism != "":
		out.ErrorCode = c.fail(ofCluster, code.IllegalSASLState)
	case !slices.Contains(out.SupportedMechanisms, in.Mechanism):
		out.ErrorCode = c.fail(ofCluster, code.UnsupportedSASLMechanism)
	default:
		c.signIn.mechanism = in.Mechanism
	}
}

func (c *call) saslAuthenticate(in *kmsg.SASLAuthenticateRequest, out *kmsg.SASLAuthenticateResponse) {
	var answer string
	var err error
	switch s, text := &c.signIn, string(in.SASLAuthBytes); {
	case s.mechanism == "" || s.done != nil:
		err = code.IllegalSASLState
	case s.mechanism == plainMechanism:
		err = c.signInPlain(text)
	case s.transcript == "":
		answer, err = s.beginSCRAM(text)
	default:
		answer, err = c.finishSCRAM(text)
	}
	if id := c.signIn.done; id != nil && id.Key == "" && !c.server.opts.Current() { // Java never repeats a refused sign-in, but it does reconnect
		c.silent, c.closing = true, errors.New("the key is unknown, and this node has not caught up with the control shard")
		return
	}
	out.SASLAuthBytes = []byte(answer)
	out.ErrorCode, out.ErrorMessage = c.explain(ofCluster, err)
	if err != nil {
		c.closing = errors.New("the sign-in has failed")
	}
}

// signInPlain accepts a wrong secret as anonymous unless authentication is required, as the other protocols do.
func (c *call) signInPlain(text string) error {
	fields := strings.Split(text, "\x00")
	if len(fields) != 3 || fields[0] != "" && fields[0] != fields[1] {
		return errMalformedSASL
	}
	c.signIn.done = new(c.SignInWithSecret(fields[1], fields[2]))
	if c.signIn.done.Key == "" && c.server.catalog.RequiresAuthentication() {
		return refuse(code.SASLAuthenticationFailed, admission.WrongKey)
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
