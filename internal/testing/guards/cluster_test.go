package guards

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/testing/testenv"
)

const (
	controlShard = "broker-a"
	shard        = "broker-b" // has the messages
	secret       = "the secret of every user"
	patience     = 2 * time.Minute
)

// fields is the body of a request to the HTTP API.
type fields = map[string]any

// credential is what a request shows. Without a key, a token or a certificate it is anonymous.
type credential struct {
	user       string
	keyID      string
	token      string
	tokenID    string
	encryption *tls.Config
}

var root = credential{user: "root", keyID: "the first"}

// cluster is three nodes with two shards that require authentication.
type cluster struct {
	t         *testing.T
	dir       string // has the data folders 0, 1 and 2
	nodes     testcluster.Cluster
	servers   []*server.Server
	certified func(user string) *tls.Config
	short     atomic.Bool // the disks are at disk-stop-use, and not above

	terms    [2]uint64 // of the shards, when the addresses were chosen
	follower string    // the address of a node that leads no shard
	classic  string    // its address for the classic requests of the shard
	amqp     string    // and for AMQP
	stomp    string    // and for STOMP
	leader   string    // of the shard

	kafkaLeader, coordinator string // the Kafka addresses of the leaders of the shard and of the control shard
}

func startCluster(t *testing.T) *cluster {
	dir := t.TempDir()
	certificate, authority := filepath.Join(dir, "server.pem"), filepath.Join(dir, "clients.pem")
	trusting, issue := testenv.ServerCertificate(t, certificate, time.Hour), testenv.ClientAuthority(t, authority)
	w := &cluster{t: t, dir: dir, nodes: testcluster.Cluster{testcluster.NewNode(t), testcluster.NewNode(t), testcluster.NewNode(t)}}
	w.certified = func(user string) *tls.Config { return issue(trusting, user, time.Hour) }
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})) // only the log says why a node has closed a connection
	for i, n := range w.nodes {
		configure := func(o *server.Options) { o.Log, o.Disk = log.With("node", i), shortDisk{disk.Default, &w.short} }
		n.Start(context.Background(), testcluster.Config{Join: w.nodes, Kafka: true, AMQP: true, STOMP: true, Configure: configure, Settings: map[string]string{
			"data": filepath.Join(dir, strconv.Itoa(i)), "shards": "2", "durability": "async", "segment-bytes": "64MiB", "ring-bytes": "16MiB",
			"require-authentication": "true", "initial-user": fmt.Sprintf(`{"username":%q,"password":%q}`, root.user, secret),
			"tls-cert-file": certificate, "tls-key-file": certificate, "tls-client-ca-file": authority,
		}})
	}
	for _, n := range w.nodes {
		w.servers = append(w.servers, n.WaitOpen())
	}
	require.NoError(t, w.nodes.WaitHealthy())
	testcluster.WaitPreferredLeaders(t, w.nodes[0].Addr(), 2)
	testcluster.Until(t, w.chooseAddresses)
	return w
}

func (w *cluster) stop() {
	for _, n := range w.nodes {
		n.Close()
	}
}

func (w *cluster) currentTerms() (terms [2]uint64) {
	for _, s := range w.servers {
		terms = [2]uint64{max(terms[0], s.Leader(controlShard).Term), max(terms[1], s.Leader(shard).Term)}
	}
	return terms
}

func (w *cluster) chooseAddresses() error {
	w.terms = w.currentTerms()
	leader := slices.IndexFunc(w.servers, func(s *server.Server) bool { return s.Leader(shard).Here })
	follower := slices.IndexFunc(w.servers, func(s *server.Server) bool { return !s.Leader(shard).Here && !s.Leader(controlShard).Here })
	coordinator := slices.IndexFunc(w.servers, func(s *server.Server) bool { return s.Leader(controlShard).Here })
	if leader < 0 || coordinator < 0 {
		return testcluster.ErrNoLeader
	}
	w.kafkaLeader, w.coordinator = w.nodes[leader].KafkaAddr(), w.nodes[coordinator].KafkaAddr()
	w.leader, w.follower, w.classic = w.nodes[leader].Addr(), w.nodes[follower].Addr(), w.servers[follower].Addresses()["shard-"+shard]
	w.amqp = w.nodes[follower].AMQPAddr()
	w.stomp = w.nodes[follower].STOMPAddr()
	return w.administer("GET", "/users", nil, nil)
}

// settle waits until all shards and nodes have the changes so far. A request waits only a moment for that, which a slow machine may exceed.
func (w *cluster) settle() {
	testcluster.Until(w.t, func() error {
		return w.nodes.AtLeader(controlShard, func(ctx context.Context, l testcluster.Leader) error {
			ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond) // less than Settle's own limit, which it does not report
			defer cancel()
			l.Server.Settle(ctx)
			return ctx.Err()
		})
	})
}

// api returns a client of the follower.
func (w *cluster) api(as credential) *apiclient.Client {
	c := &apiclient.Client{Address: w.follower, Timeout: patience, Token: as.token, TLS: as.encryption}
	if as.keyID != "" {
		c.AccessKey, c.SecretKey = as.user, secret
	}
	return c
}

// administer makes a request as root.
func (w *cluster) administer(method, path string, in, out any) error {
	if err := w.api(root).Do(w.t.Context(), method, path, in, out); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

// withKey adds a service.
func withKey(w *cluster, user string, _ admission.Role, rules []admission.Rule) (credential, error) {
	var key struct{ ID string }
	err := w.administer("POST", "/services", fields{"name": user, "secret": secret, "rules": rules}, &key)
	return credential{user: user, keyID: key.ID}, err
}

// withCertificate adds a service that does not use its key.
func withCertificate(w *cluster, user string, role admission.Role, rules []admission.Rule) (credential, error) {
	_, err := withKey(w, user, role, rules)
	return credential{user: user, encryption: w.certified(user)}, err
}

// withToken adds a person.
func withToken(w *cluster, user string, role admission.Role, rules []admission.Rule) (credential, error) {
	var session, token struct{ ID, Secret string }
	err := w.administer("POST", "/users", fields{"name": user, "role": role, "password": secret}, nil)
	if err == nil {
		err = w.administer("POST", "/users/"+user+"/rules", fields{"rules": rules}, nil)
	}
	if err == nil {
		err = w.api(credential{}).Do(w.t.Context(), "POST", "/access/session", fields{"name": user, "password": secret}, &session)
	}
	if err == nil {
		err = w.api(credential{token: session.Secret}).Do(w.t.Context(), "POST", "/tokens", fields{"name": "matrix", "scope": role}, &token)
	}
	return credential{user: user, token: token.Secret, tokenID: token.ID}, err
}

func anonymous(*cluster, string, admission.Role, []admission.Rule) (credential, error) {
	return credential{}, nil
}

var waitingPulls = regexp.MustCompile(`(?m)^metaq_waiting_pulls\{shard="` + shard + `"\} (\d+)$`)

// waiting is the number of pulls and pops that wait at the shard's leader.
func (w *cluster) waiting() (int, error) {
	response, err := http.Get("http://" + w.leader + "/metrics")
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if m := waitingPulls.FindSubmatch(text); m != nil {
		return strconv.Atoi(string(m[1]))
	}
	return 0, fmt.Errorf("the leader has no gauge of waiting pulls: %w", err)
}
