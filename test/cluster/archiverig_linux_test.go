//go:build archive

package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/tools/localcluster"
	"github.com/metaqio/metaq/internal/usecases/archival"
)

const archivedTopic = "orders"

var bucketKeys = []string{"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"}

// s3Server is a SeaweedFS that can be killed.
type s3Server struct {
	t       testing.TB
	dir     string
	ports   []string
	process *localcluster.Process
}

func startS3(t testing.TB) *s3Server {
	s := &s3Server{t: t, dir: t.TempDir()}
	var listeners []net.Listener
	for range 8 {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		_, port, _ := net.SplitHostPort(ln.Addr().String())
		listeners, s.ports = append(listeners, ln), append(s.ports, port)
	}
	for _, ln := range listeners {
		ln.Close()
	}
	const users = `{"identities": [{"name": "test", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin", "Read", "Write", "List"]}]}`
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "s3.json"), []byte(users), 0o600))
	s.start()
	t.Cleanup(func() {
		s.process.Kill()
		if t.Failed() {
			said, _ := os.ReadFile(filepath.Join(s.dir, "log"))
			t.Logf("the S3 server said last:\n%s", said[max(len(said)-3000, 0):])
		}
		for _, port := range s.ports {
			sockets, _ := filepath.Glob("/tmp/seaweedfs-*-grpc-" + port + ".sock")
			for _, socket := range sockets {
				os.Remove(socket)
			}
		}
	})
	c, err := minio.New(s.host(), &minio.Options{Creds: credentials.NewStaticV4("key", "secret", "")})
	require.NoError(t, err)
	eventually(t, func() error { return c.MakeBucket(t.Context(), "archive", minio.MakeBucketOptions{}) })
	for range 3 { // SeaweedFS holds back writes while it creates the bucket's volumes, which the first write starts
		_, err = c.PutObject(t.Context(), "archive", "ready", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		require.NoError(t, err)
	}
	return s
}

func (s *s3Server) host() string { return "127.0.0.1:" + s.ports[6] }

func (s *s3Server) address() string { return "http://" + s.host() + "/archive/metaq" }

func (s *s3Server) start() {
	args := strings.Fields("-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=256 " +
		"-volume.max=1000 -volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3 -s3.port.iceberg=0 -s3.localSocket=s3.sock -s3.config=s3.json")
	for i, part := range []string{"master", "volume", "filer", "s3"} {
		args = append(args, "-"+part+".port="+s.ports[2*i], "-"+part+".port.grpc="+s.ports[2*i+1])
	}
	cmd := localcluster.Command(context.Background(), os.Getenv("METAQ_WEED"), args...)
	cmd.Dir = s.dir
	var err error
	s.process, err = localcluster.StartProcess(cmd, filepath.Join(s.dir, "log"))
	require.NoError(s.t, err, "use test/archive/run")
}

// orderOf makes up the JSON of an order with a number, with as many items as fit into a size.
func orderOf(number, size int) []byte {
	r := rand.New(rand.NewPCG(uint64(number), 1))
	b := fmt.Appendf(make([]byte, 0, size), `{"id":"%016x","buyer":%d,"placed":%d,"pay":"card","lines":[`, r.Uint64(), r.IntN(1e7), 1.8e12+r.Int64N(1e9))
	for comma := ""; size-len(b) > 100; comma = "," {
		b = fmt.Appendf(b, `%s{"article":"A-%06d","count":%d,"cents":%d,"store":"north-%d","status":"packed"}`, comma, r.IntN(1e6), 1+r.IntN(5), r.IntN(20000), r.IntN(12))
	}
	return fmt.Appendf(b, "]%*s}", size-len(b)-2, "")
}

func ordersOf(size int) func(number int) []byte {
	return func(number int) []byte { return orderOf(number, size) }
}

// sentOrders is the number of the order, plus one, at each offset that was acknowledged.
type sentOrders map[client.Queue][]int32

// sendOrders sends at a rate, or at full speed for 0, and repeats what has failed.
func sendOrders(t testing.TB, g group, count, perSecond int, body func(number int) []byte) sentOrders {
	c, err := client.New(g.addresses(), client.WithLogger(nil))
	require.NoError(t, err)
	defer c.Close()
	var mu sync.Mutex
	sent, pace := sentOrders{}, rate.NewLimiter(rate.Limit(perSecond), 100+perSecond/10) // the burst makes up for late timers
	numbers := make([]int, count)
	for i := range numbers {
		numbers[i] = i
	}
	for len(numbers) > 0 && t.Context().Err() == nil {
		p, err := c.Producer(client.Compress(client.NoCompression, 0))
		require.NoError(t, err)
		var failed []int
		for i, number := range numbers {
			if perSecond > 0 && i%100 == 0 && pace.WaitN(t.Context(), 100) != nil {
				break
			}
			p.SendAsync(t.Context(), &client.Message{Topic: archivedTopic, Body: body(number)}, func(s client.Sent, err error) {
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					failed = append(failed, number)
					return
				}
				list := append(sent[s.Queue], make([]int32, max(int(s.Offset)+1-len(sent[s.Queue]), 0))...)
				if list[s.Offset] != 0 {
					t.Errorf("offset %d of %s was acknowledged twice", s.Offset, s.Queue)
				}
				list[s.Offset], sent[s.Queue] = int32(number+1), list
			})
		}
		p.Close()
		numbers = failed
	}
	return sent
}

func (n *node) archiveStatus() (s archival.ArchiveStatus) {
	eventually(n.t, func() error {
		s = archival.ArchiveStatus{}
		return errors.Join(n.api().Do(n.t.Context(), http.MethodGet, "/archive", nil, &s), errorUnless(s.Missing == nil, "a shard is missing"))
	})
	return s
}

// awaitOnlyArchived waits until each shard's log has nothing but its newest segment.
func (n *node) awaitOnlyArchived(segmentBytes int64) archival.ArchiveStatus {
	for deadline := time.Now().Add(5 * limit); ; <-time.After(time.Second) {
		s, left := n.archiveStatus(), int64(0)
		for _, shard := range s.Shards {
			left = max(left, shard.LogBytes)
		}
		if left <= segmentBytes {
			return s
		}
		require.True(n.t, time.Now().Before(deadline), "%+v", s)
	}
}
