package bodies_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/bodies"
	"github.com/metaqio/metaq/metaqtest"
)

// server is an S3 server that calls itself s3.test, with a bucket for the test.
type server struct {
	bucket    string
	keys      bodies.Keys
	transport *http.Transport // connects to this server whatever host is asked for, and looks up no name
	admin     *minio.Client
}

// connect takes an address of the form http://access:secret@host:port.
func connect(t *testing.T, address string) server {
	t.Helper()
	u, err := url.Parse(address)
	require.NoError(t, err)
	secret, _ := u.User.Password()
	s := server{bucket: "large-" + strings.ToLower(rand.Text()), keys: bodies.Keys{Access: u.User.Username(), Secret: secret}}
	s.transport = &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, u.Host)
	}}
	s.admin, err = minio.New(u.Host, &minio.Options{Creds: credentials.NewStaticV4(s.keys.Access, secret, ""), Transport: s.transport})
	require.NoError(t, err)
	require.NoError(t, s.admin.MakeBucket(t.Context(), s.bucket, minio.MakeBucketOptions{}))
	return s
}

func (s server) open(t *testing.T, address string) *bodies.Bucket {
	t.Helper()
	b, err := bodies.NewBucket(strings.Replace(address, "BUCKET", s.bucket, 1), bodies.WithTransport(s.transport),
		bodies.WithKeys(func(context.Context) (bodies.Keys, error) { return s.keys, nil }))
	require.NoError(t, err)
	return b
}

func realServer(t *testing.T) server {
	t.Helper()
	address := os.Getenv("METAQ_TEST_S3")
	if address == "" {
		t.Skip("missing: an S3 server, which scripts/with-databases starts")
	}
	return connect(t, address)
}

// each runs a test with an imitation of S3, and with the server that METAQ_TEST_S3 names.
func each(t *testing.T, test func(t *testing.T, s server)) {
	t.Helper()
	t.Run("gofakes3", func(t *testing.T) {
		srv := httptest.NewServer(gofakes3.New(s3mem.New(), gofakes3.WithHostBucketBase("s3.test")).Server())
		defer srv.Close()
		test(t, connect(t, "http://key:secret@"+srv.Listener.Addr().String()))
	})
	t.Run("S3", func(t *testing.T) { test(t, realServer(t)) })
}

func TestEveryFormOfAddress(t *testing.T) {
	each(t, func(t *testing.T, s server) {
		for _, address := range []string{"http://s3.test/BUCKET", "http://BUCKET.s3.test", "http://s3.test/BUCKET?style=virtual&region=us-east-1"} {
			store(t, s.open(t, address))
		}
	})
}

func TestEveryIDKeepsItsOwnBody(t *testing.T) {
	each(t, func(t *testing.T, s server) {
		b, refs := s.open(t, "http://BUCKET.s3.test"), map[string]string{}
		for _, id := range []string{"", "a", "a/", "/a", "a/b", "a//b", ".", "../a", `\a`, "a+b?c#%41", "订单", "\xff", strings.Repeat("x", 255), strings.Repeat("x", 2000)} {
			ref, err := b.Put(t.Context(), id, []byte(id))
			require.NoError(t, err, id)
			refs[id] = ref
		}
		for id, ref := range refs {
			got, err := b.Get(t.Context(), ref)
			require.NoError(t, err, id)
			require.Equal(t, id, string(got))
		}
	})
}

func TestObjectsOfTheFirstRelease(t *testing.T) {
	each(t, func(t *testing.T, s server) {
		for _, id := range []string{"7F0000010000", "orders/订单:7"} {
			_, err := s.admin.PutObject(t.Context(), s.bucket, id, strings.NewReader(id), int64(len(id)), minio.PutObjectOptions{})
			require.NoError(t, err)
			got, err := s.open(t, "http://s3.test/BUCKET").Get(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, id, string(got))
		}
	})
}

func TestLargeMessageGoesThroughTheBucket(t *testing.T) {
	each(t, func(t *testing.T, s server) {
		c, err := client.New(metaqtest.Start(t).Addr(), client.WithLogger(nil), client.WithBodyStore(s.open(t, "http://BUCKET.s3.test")))
		require.NoError(t, err)
		defer c.Close()
		p, err := c.Producer(client.LargeBodies(1<<20), client.Compress(client.NoCompression, 0))
		require.NoError(t, err)
		body := make([]byte, 17<<20)
		rand.Read(body)
		sent, err := p.Send(t.Context(), &client.Message{Topic: "films", Body: body})
		require.NoError(t, err)
		object, err := s.admin.StatObject(t.Context(), s.bucket, sent.ID, minio.StatObjectOptions{})
		require.NoError(t, err)
		require.EqualValues(t, len(body), object.Size)
		got := make(chan []byte, 1)
		_, err = c.Consumer("viewers", func(_ context.Context, d *client.Delivery) error {
			got <- d.Body
			return nil
		}, client.Subscribe("films", ""), client.FromFirst())
		require.NoError(t, err)
		require.True(t, bytes.Equal(body, <-got))
	})
}

func TestWrongKeysAreRefused(t *testing.T) {
	s := realServer(t)
	for want, keys := range map[string]bodies.Keys{"signature": {Access: s.keys.Access, Secret: "wrong"}, "the keys need s3:": {}} {
		s.keys = keys
		b := s.open(t, "http://BUCKET.s3.test")
		_, err := b.Put(t.Context(), "ID", []byte("film"))
		require.ErrorContains(t, err, want)
		_, err = b.Get(t.Context(), "ID")
		require.ErrorContains(t, err, want)
		require.NotErrorIs(t, err, fs.ErrNotExist)
	}
}

func TestDownloadThatIsCutOffFails(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
		w.Header().Set("Content-Length", "100")
		io.WriteString(w, "film")
	}))
	defer srv.Close()
	b, err := bodies.S3(srv.URL+"/large?region=here", "key", "secret")
	require.NoError(t, err)
	_, err = b.Get(t.Context(), "ID")
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
