package bodies_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/bodies"
)

// service answers requests in memory, whatever host they name: these tests open no connection.
type service func(w http.ResponseWriter, r *http.Request)

func (s service) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.URL.Query().Has("location") {
		fmt.Fprint(w, "<LocationConstraint>asked</LocationConstraint>")
	} else {
		s(w, r)
	}
	return w.Result(), nil
}

func bucket(t *testing.T, address string, s service, opts ...bodies.Option) *bodies.Bucket {
	t.Helper()
	b, err := bodies.NewBucket(address, append(opts, bodies.WithTransport(s))...)
	require.NoError(t, err, address)
	return b
}

func keys(k bodies.Keys, err error) bodies.Option {
	return bodies.WithKeys(func(context.Context) (bodies.Keys, error) { return k, err })
}

var signed = keys(bodies.Keys{Access: "key", Secret: "secret"}, nil)

// put stores a body, which has to take one request.
func put(t *testing.T, address string, body []byte, opts ...bodies.Option) *http.Request {
	t.Helper()
	var seen []*http.Request
	_, err := bucket(t, address, func(_ http.ResponseWriter, r *http.Request) { seen = append(seen, r) }, opts...).Put(t.Context(), "ID", body)
	require.NoError(t, err, address)
	require.Len(t, seen, 1)
	return seen[0]
}

func TestAddresses(t *testing.T) {
	for _, c := range []struct{ address, request, region string }{
		{"http://127.0.0.1:9000/large", "http://127.0.0.1:9000/large/ID", "asked"},
		{"http://[::1]:9000/Old_Name/", "http://[::1]:9000/Old_Name/ID", "asked"},
		{"https://eu.s3.test/large?region=auto", "https://eu.s3.test/large/ID", "auto"},
		{"https://store.test/large?style=virtual", "https://large.store.test/ID", "asked"},
		{"http://large.store.test:81?style=virtual&region=x", "http://large.store.test:81/ID", "x"},
		{"https://s3-large.S3.test/", "https://s3-large.s3.test/ID", "asked"},
		{"https://large.s3.test?style=path", "https://s3.test/large/ID", "asked"},
		{"https://with.dots.s3.test", "https://s3.test/with.dots/ID", "asked"},
		{"https://large.s3.eu-west-1.amazonaws.com", "https://large.s3.eu-west-1.amazonaws.com/ID", "eu-west-1"},
		{"https://large.s3.dualstack.eu-west-1.amazonaws.com", "https://large.s3.dualstack.eu-west-1.amazonaws.com/ID", "eu-west-1"},
		{"https://s3.eu-west-1.amazonaws.com/with.dots", "https://s3.eu-west-1.amazonaws.com/with.dots/ID", "eu-west-1"},
		{"https://large.s3.xx-future-9.amazonaws.com", "https://large.s3.xx-future-9.amazonaws.com/ID", "xx-future-9"},
		{"https://large.s3.cn-north-1.amazonaws.com.cn", "https://large.s3.cn-north-1.amazonaws.com.cn/ID", "cn-north-1"},
		{"https://oss-cn-hangzhou.aliyuncs.com/large", "https://large.oss-cn-hangzhou.aliyuncs.com/ID", "asked"},
		{"https://large.oss-cn-hangzhou.aliyuncs.com", "https://large.oss-cn-hangzhou.aliyuncs.com/ID", "asked"},
		{"http://s3.oss-cn-hangzhou-internal.aliyuncs.com:80/large", "http://large.s3.oss-cn-hangzhou-internal.aliyuncs.com/ID", "asked"},
		{"https://large.s3.oss-cn-hangzhou.aliyuncs.com", "https://large.s3.oss-cn-hangzhou.aliyuncs.com/ID", "asked"},
		{"https://cos.ap-beijing.myqcloud.com/large-125", "https://large-125.cos.ap-beijing.myqcloud.com/ID", "asked"},
		{"https://obs.cn-north-4.myhuaweicloud.com/large", "https://large.obs.cn-north-4.myhuaweicloud.com/ID", "asked"},
	} {
		r := put(t, c.address, nil, signed)
		require.Equal(t, c.request, r.URL.String())
		require.Contains(t, r.Header.Get("Authorization"), "/"+c.region+"/s3/aws4_request", c.address)
	}
}

func TestWrongAddresses(t *testing.T) {
	for address, want := range map[string]string{
		"":                                     "https://host/bucket",
		"large":                                "https://host/bucket",
		"ftp://host/large":                     "https://host/bucket",
		"s3://large":                           "https://host/bucket",
		"https://key:secret/x@s3.test/large":   "https://host/bucket",
		"https://key:secret@store.test":        "names no bucket",
		"http://127.0.0.1:9000":                "names no bucket",
		"http://store?style=virtual":           "names no bucket",
		"https://s3.oss-region.test":           `"s3" at oss-region.test`,
		"https://s3.test/a/b":                  `"a/b" at s3.test`,
		"https://s3.test/large?style=dns":      "path or virtual",
		"https://s3.test/large?key=secret":     `no parameter "key"`,
		"http://127.0.0.1/large?style=virtual": "needs a host name",
	} {
		_, err := bodies.S3(address, "", "")
		require.ErrorContains(t, err, want, address)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestUploadIsOnePlainRequestWithAChecksum(t *testing.T) {
	body := make([]byte, 17<<20)
	for _, address := range []string{"http://s3.test/large", "https://s3.test/large"} {
		r := put(t, address, body, signed)
		require.EqualValues(t, len(body), r.ContentLength)
		require.Empty(t, r.Header.Get("Content-Encoding"))
		require.Contains(t, r.Header.Get("Authorization"), "content-md5")
	}
}

func TestKeys(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	const address = "https://s3.test/large"
	require.Empty(t, put(t, address, nil).Header.Get("Authorization"))
	require.Empty(t, put(t, address, nil, keys(bodies.Keys{}, nil)).Header.Get("Authorization"))

	var token, sent string
	renewed := bodies.WithKeys(func(context.Context) (bodies.Keys, error) {
		return bodies.Keys{Access: "a", Secret: "s", Token: token}, nil
	})
	b := bucket(t, address, func(_ http.ResponseWriter, r *http.Request) { sent = r.Header.Get("X-Amz-Security-Token") }, renewed)
	for _, token = range []string{"first", "second"} {
		_, err := b.Put(t.Context(), "ID", nil)
		require.NoError(t, err)
		require.Equal(t, token, sent)
	}

	_, err := bucket(t, address, nil, keys(bodies.Keys{Access: "key"}, nil)).Get(t.Context(), "ID")
	require.ErrorContains(t, err, "give both")
	_, err = bucket(t, address, nil, keys(bodies.Keys{}, fmt.Errorf("open token: %w", fs.ErrNotExist))).Get(t.Context(), "ID")
	require.ErrorContains(t, err, "open token")
	require.NotErrorIs(t, err, fs.ErrNotExist, "the body is still there")
}

func refusal(status int, code string) service {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
	}
}

// Consumers give up on a body that is gone, so no other failure may look like that.
func TestOnlyAMissingObjectIsGone(t *testing.T) {
	_, err := bucket(t, "https://s3.test/large", refusal(404, "NoSuchKey")).Get(t.Context(), "ID")
	require.ErrorIs(t, err, fs.ErrNotExist)
	for want, s := range map[string]service{
		"not from S3":    http.NotFound,
		"NoSuchBucket":   refusal(404, "NoSuchBucket"),
		"s3:ListBucket":  refusal(403, "AccessDenied"),
		"?style=virtual": refusal(403, "SecondLevelDomainForbidden"),
		"?region=":       refusal(400, "AuthorizationHeaderMalformed"),
	} {
		_, err := bucket(t, "https://s3.test/large", s).Get(t.Context(), "ID")
		require.ErrorContains(t, err, want)
		require.NotErrorIs(t, err, fs.ErrNotExist)
	}
	_, err = bucket(t, "https://s3.test/large", nil).Get(t.Context(), "../other/ID")
	require.ErrorContains(t, err, "leads out of the bucket")
}

func TestSlowDownIsWaitedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got strings.Builder
		_, err := bucket(t, "https://s3.test/large", func(w http.ResponseWriter, r *http.Request) {
			io.Copy(&got, r.Body)
			if got.Len() < 12 {
				refusal(503, "SlowDown")(w, r)
			}
		}).Put(t.Context(), "ID", []byte("film"))
		require.NoError(t, err)
		require.Equal(t, "filmfilmfilm", got.String())

		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err = bucket(t, "https://s3.test/large", refusal(503, "SlowDown")).Get(ctx, "ID")
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}
