package kafka_test

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

const rootSecret = "the long secret of root 4711"

// keyedServer is a single server that requires keys, with its log.
type keyedServer struct {
	*rig
	mu  sync.Mutex
	log strings.Builder
}

func newKeyedServer(t *testing.T) *keyedServer {
	settings := map[string]string{
		"data": t.TempDir(), "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async",
		"require-authentication": "true", "initial-user": `{"username":"root","password":"` + rootSecret + `"}`,
	}
	node := testcluster.NewNode(t)
	s := &keyedServer{rig: &rig{t: t, nodes: testcluster.Cluster{node}}}
	node.Start(t.Context(), testcluster.Config{Settings: settings, Kafka: true, Configure: s.captureLog})
	s.servers = []*server.Server{node.WaitOpen()}
	testcluster.Until(t, func() error {
		if user, _ := s.servers[0].Broker().KeyWith("root", rootSecret); user == "" {
			return fmt.Errorf("there is no user yet: %s", s.logged())
		}
		return nil
	})
	return s
}

func (s *keyedServer) captureLog(o *server.Options) { o.Log = slog.New(slog.NewTextHandler(s, nil)) }

func (s *keyedServer) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

func (s *keyedServer) logged() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

func (s *keyedServer) asRoot(method, path string, in any) {
	s.t.Helper()
	root := &apiclient.Client{Address: s.nodes[0].Addr(), AccessKey: "root", SecretKey: rootSecret}
	require.NoError(s.t, root.Do(s.t.Context(), method, path, in, nil))
}

func (s *keyedServer) signedIn(user string) conn {
	c := s.dial()
	require.NoError(s.t, c.SignIn(user, rootSecret))
	return c
}

// sendAsIs writes a request in the version that it has, also if that is 0.
func (c conn) sendAsIs(request kmsg.Request) {
	c.SetDeadline(time.Now().Add(time.Minute))
	_, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1))
	require.NoError(c.t, err)
}

func (c conn) doAsIs(request kmsg.Request) kmsg.Response {
	c.t.Helper()
	c.sendAsIs(request)
	response, err := c.Receive(request)
	require.NoError(c.t, err, "version %d of %s", request.GetVersion(), kmsg.NameForKey(request.Key()))
	return response
}

func (c conn) handshake(version int16, mechanism string) code.Code {
	return code.Code(c.doAsIs(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}).(*kmsg.SASLHandshakeResponse).ErrorCode)
}

func (c conn) authenticate(token string) code.Code {
	return code.Code(do[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(token)}).ErrorCode)
}

func withSize(text string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...)
}

// bareToken sends a token as after version 0 of the handshake, and returns the answer.
func (c conn) bareToken(token string) (string, error) {
	var size uint32
	if _, err := c.Write(withSize(token)); err != nil {
		return "", err
	}
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return "", err
	}
	answer := make([]byte, size)
	_, err := io.ReadFull(c, answer)
	return string(answer), err
}

func (c conn) bareSCRAM(user, secret string) error {
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	require.Zero(c.t, c.handshake(0, "SCRAM-SHA-256"))
	b64, first := base64.StdEncoding, "n="+user+",r=nonce"
	challenge, err := c.bareToken("n,," + first)
	require.NoError(c.t, err)
	fields := strings.Split(challenge, ",")
	salt, _ := b64.DecodeString(fields[1][2:])
	salted, _ := pbkdf2.Key(sha256.New, secret, salt, 4096, sha256.Size)
	key, last := sign(salted, "Client Key"), "c=biws,"+fields[0]
	stored, transcript := sha256.Sum256(key), first+","+challenge+","+last
	subtle.XORBytes(key, key, sign(stored[:], transcript))
	answer, err := c.bareToken(last + ",p=" + b64.EncodeToString(key))
	if err == nil {
		require.Equal(c.t, "v="+b64.EncodeToString(sign(sign(salted, "Server Key"), transcript)), answer)
	}
	return err
}

func (c conn) requireClosed() {
	c.t.Helper()
	_, err := c.Read(make([]byte, 1))
	require.Error(c.t, err)
	require.NotErrorIs(c.t, err, os.ErrDeadlineExceeded)
}

func TestVersion0OfTheHandshakeSignsIn(t *testing.T) {
	t.Parallel()
	s := newKeyedServer(t)
	c := s.dial()
	require.NoError(t, c.bareSCRAM("root", rootSecret))
	c.create("scram", 1)

	// A client need not wait for the answers.
	c, handshake := s.dial(), &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}
	_, err := c.Write(slices.Concat(kmsg.NewRequestFormatter().AppendRequest(nil, handshake, 1), withSize("\x00root\x00"+rootSecret)))
	require.NoError(t, err)
	_, err = c.Receive(handshake)
	require.NoError(t, err)
	size := uint32(1)
	require.NoError(t, binary.Read(c, binary.BigEndian, &size))
	require.Zero(t, size)
	c.create("plain", 1).send("plain", 0, kafkatest.Values(strings.Repeat("x", 100_000)))

	require.ErrorIs(t, s.dial().bareSCRAM("root", "wrong"), io.EOF)
	c = s.dial()
	require.Zero(t, c.handshake(0, "PLAIN"))
	_, err = c.bareToken("\x00root\x00wrong")
	require.ErrorIs(t, err, io.EOF)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.nodes[0].Addr()+"/metrics", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, _ := io.ReadAll(response.Body)
	require.Contains(t, string(metrics), `metaq_sign_in_failures_total{protocol="kafka"} 2`)
}

func TestABareTokenHasALimitAlsoWithoutKeys(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	for size, accepted := range map[int]bool{100: true, 512 << 10: false} {
		c := r.dial()
		require.Zero(t, c.handshake(0, "PLAIN"))
		_, err := c.bareToken("\x00anybody\x00" + strings.Repeat("x", size))
		require.Equal(t, accepted, err == nil)
	}
}

// Each case has its own server, because the log shows a message only once in ten seconds.
func TestTheLogHasTheCauseOfARefusedSignInOrAClosedConnection(t *testing.T) {
	t.Parallel()
	long := "\x81\x80\x02" + strings.Repeat("x", 1<<15) // a compact string
	const mistake = "a-mistyped-secret"
	plain := func(token string) func(conn) {
		return func(c conn) {
			require.Zero(c.t, c.handshake(1, "PLAIN"))
			require.Equal(c.t, code.SASLAuthenticationFailed, c.authenticate(token))
			c.requireClosed()
		}
	}
	frame := func(bytes []byte) func(conn) {
		return func(c conn) {
			c.Write(bytes)
			c.requireClosed()
		}
	}
	for cause, play := range map[string]func(conn){
		`user=root error="the access key or the secret is wrong`:      plain("\x00root\x00" + mistake),
		`user=(unknown) error="the access key or the secret is wrong`: plain("\x00" + mistake + "\x00root"),
		"the message of SASL is malformed":                            plain(mistake),
		"mechanism=SCRAM-SHA-256 user=root":                           func(c conn) { require.Error(c.t, c.bareSCRAM("root", mistake)) },
		"does not have the mechanism": func(c conn) {
			require.Equal(c.t, code.UnsupportedSASLMechanism, c.handshake(1, "GSSAPI"))
			require.NoError(c.t, c.SignIn("root", rootSecret))
		},
		"without a SaslHandshake": func(c conn) { require.Equal(c.t, code.IllegalSASLState, c.authenticate("\x00root\x00"+mistake)) },
		"has signed in already": func(c conn) {
			require.NoError(c.t, c.SignIn("root", rootSecret))
			require.Equal(c.t, code.IllegalSASLState, c.handshake(0, "PLAIN"))
			require.Equal(c.t, code.IllegalSASLState, c.authenticate("\x00root\x00"+mistake))
			c.create("still-root", 1)
		},
		"CreateTopics has come in the middle of the sign-in": func(c conn) {
			require.Zero(c.t, c.handshake(1, "PLAIN"))
			require.EqualValues(c.t, code.IllegalSASLState, c.tryCreate("t", 1).ErrorCode)
			c.requireClosed()
		},
		"its request has 100004 bytes, the limit is 65536": func(c conn) {
			require.Zero(c.t, c.handshake(0, "PLAIN"))
			frame(withSize(strings.Repeat("x", 100_000))[:100])(c)
		},
		"has 16777216 bytes, the limit is 8388608": frame([]byte("\x01\x00\x00\x00\x00\x03")),
		"the head of a request is cut off":         frame(withSize("\x00\x03\x00")),
		"Vote (52) is none that clients send":      frame(withSize("\x00\x34\x00\x00\x00\x00\x00\x01\x00\x00")),
		// DeleteGroups 2 with one long name, and Produce 9 with one long topic name and no partitions.
		"read the request DeleteGroups: a string has more than 32,767 bytes": frame(withSize("\x00\x2a\x00\x02\x00\x00\x00\x01\x00\x00\x00\x02" + long + "\x00")),
		"write the response Produce: a string has more than 32,767 bytes": frame(withSize(
			"\x00\x00\x00\x09\x00\x00\x00\x01\x00\x00\x00\x00\x00\x01\x00\x00\x00\x01\x02" + long + "\x01\x00\x00")),
		"version 99 of the request Metadata is unknown": frame(withSize("\x00\x03\x00\x63\x00\x00\x00\x01\x00\x00")),
		"read the request Metadata":                     frame(withSize("\x00\x03\x00\x01\x00\x00\x00\x01\x00\x00\x00")),
		"a send without acknowledgement was refused": func(c conn) {
			request := kafkatest.Produce("t", 0, kafkatest.Values("v").Bytes())
			request.Acks = 0
			require.NoError(c.t, c.Send(request))
			c.requireClosed()
		},
		"it has more than 100000 elements": func(c conn) {
			require.NoError(c.t, c.SignIn("root", rootSecret))
			c.sendAsIs(&kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
				{Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Partitions: make([]int32, 100_001)}}},
			}})
			c.requireClosed()
		},
		"CreateDelegationToken: MetaQ has no delegation tokens": func(c conn) { c.doAsIs(&kmsg.CreateDelegationTokenRequest{}) },
	} {
		t.Run(cause, func(t *testing.T) {
			s := newKeyedServer(t)
			play(s.dial())
			require.Contains(t, s.logged(), cause)
			require.NotContains(t, s.logged(), mistake)
			require.NotContains(t, s.logged(), rootSecret)
		})
	}
}

func TestTheTimeToSignInAlsoBoundsBareTokens(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for the time limit")
	}
	t.Parallel()
	s := newKeyedServer(t)
	c := s.dial()
	require.Zero(t, c.handshake(0, "SCRAM-SHA-256"))
	_, err := c.bareToken("n,,n=root,r=nonce")
	require.NoError(t, err)
	c.requireClosed()
	require.Contains(t, s.logged(), "it has not signed in, and require-authentication is on; the time limit is 20s")
}

func TestANodeThatIsBehindLogsWhyItEndsASignIn(t *testing.T) {
	t.Parallel()
	s := &keyedServer{rig: newRig(t, 3, map[string]string{"shards": "1"})}
	for _, n := range s.nodes {
		n.Stop()
	}
	s.nodes[0].Start(t.Context(), testcluster.Config{Settings: s.settings[0], Join: s.nodes, Kafka: true, Configure: s.captureLog})
	s.nodes[0].WaitOpen()
	require.ErrorIs(t, s.dialAt(s.nodes[0].KafkaAddr()).bareSCRAM("shop", rootSecret), io.EOF)
	require.Contains(t, s.logged(), "this node has not caught up")
}

func TestRefusedSignInsDoNotFloodTheLog(t *testing.T) {
	t.Parallel()
	s, began := newKeyedServer(t), time.Now()
	for range 30 {
		require.Error(t, s.dial().SignIn("root", "wrong"))
	}
	require.LessOrEqual(t, strings.Count(s.logged(), "a sign-in of a Kafka client is refused"), 1+int(time.Since(began)/(10*time.Second)))
}
