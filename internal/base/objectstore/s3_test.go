package objectstore

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/bucket"
)

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
}

// fakeBucket verifies signatures, and has put decide about each PUT. Its answers have the given header.
func fakeBucket(t *testing.T, header string, put func(w http.ResponseWriter, r *http.Request, exists bool) (store bool)) Store {
	var mu sync.Mutex
	stored := map[string]bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		io.Copy(io.Discard, r.Body)
		w.Header().Set(header, "1")
		switch {
		case !hasValidSignature(r):
			refuse(w, http.StatusForbidden, "SignatureDoesNotMatch")
		case r.Method != http.MethodPut:
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
		case put(w, r, stored[r.URL.Path]):
			stored[r.URL.Path] = true
		}
	}))
	t.Cleanup(server.Close)
	p, err := Open(server.URL+"/bkt/prefix?region=here", Private, keys)
	require.NoError(t, err)
	_, err = p.Has(t.Context(), "anything") // an export begins so
	require.NoError(t, err)
	return p
}

// hasValidSignature requires that the signed headers are all there, and include each condition.
func hasValidSignature(r *http.Request) bool {
	_, signed, _ := strings.Cut(r.Header.Get("Authorization"), "SignedHeaders=")
	signed, _, _ = strings.Cut(signed, ",")
	again := http.Request{Method: r.Method, URL: r.URL, Host: r.Host, Header: http.Header{}}
	for name := range strings.SplitSeq(signed, ";") {
		if name != "host" && r.Header.Get(name) == "" {
			return false
		}
		again.Header.Set(name, r.Header.Get(name))
	}
	again.Header.Del("Host")
	for name := range r.Header {
		if strings.HasSuffix(name, "-Forbid-Overwrite") && again.Header[name] == nil {
			return false
		}
	}
	own := signer.SignV4(again, "static", "static", "static", "here")
	return own.Header.Get("X-Amz-Date") != r.Header.Get("X-Amz-Date") || own.Header.Get("Authorization") == r.Header.Get("Authorization")
}

func TestOSSAndCOSGetTheirOwnCondition(t *testing.T) {
	for _, d := range dialects {
		p := fakeBucket(t, d.requestID, func(w http.ResponseWriter, r *http.Request, exists bool) bool {
			switch {
			case r.Header["If-None-Match"] != nil:
				refuse(w, http.StatusNotImplemented, "NotImplemented")
			case exists && r.Header.Get(d.forbid) == "true":
				refuse(w, http.StatusConflict, "FileAlreadyExists")
			default:
				return true
			}
			return false
		})
		require.NoError(t, PutNew(t.Context(), p, "a", []byte("1")))
		require.ErrorIs(t, PutNew(t.Context(), p, "a", []byte("2")), fs.ErrExist)
		require.NoError(t, p.Put(t.Context(), "a", []byte("3")))
	}
	p, err := Open("https://oss-cn-hangzhou.aliyuncs.com/bkt", Private, keys)
	require.NoError(t, err)
	require.Equal(t, &dialects[0], p.(*s3).service.dialect.Load(), "before any request")
}

func TestAServiceWithoutConditionsIsWrittenTo(t *testing.T) {
	p := fakeBucket(t, "Other", func(w http.ResponseWriter, r *http.Request, _ bool) bool {
		if r.Header["If-None-Match"] != nil {
			refuse(w, http.StatusNotImplemented, "NotImplemented")
		}
		return r.Header["If-None-Match"] == nil
	})
	for range 2 { // an export warns when the second succeeds
		require.NoError(t, PutNew(t.Context(), p, "a", []byte("1")))
	}
}

func TestAStoredPutWithAnErrorIsRecognized(t *testing.T) {
	p := fakeBucket(t, "Other", func(w http.ResponseWriter, _ *http.Request, exists bool) bool {
		if exists {
			refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		} else {
			refuse(w, http.StatusInternalServerError, "InternalError")
		}
		return true
	})
	require.ErrorIs(t, PutNew(t.Context(), p, "a", []byte("1")), ErrRepeated)
	err := PutNew(t.Context(), p, "a", []byte("1"))
	require.ErrorIs(t, err, fs.ErrExist)
	require.NotErrorIs(t, err, ErrRepeated)
}

func TestExpiredKeysAreNamed(t *testing.T) {
	p := fakeBucket(t, "Other", func(w http.ResponseWriter, _ *http.Request, _ bool) bool {
		refuse(w, http.StatusBadRequest, "SecurityTokenExpired")
		return false
	})
	require.ErrorIs(t, p.Put(t.Context(), "a", nil), bucket.ErrExpired)
}

func TestTheKeysOfARoleAreRenewed(t *testing.T) {
	var issued atomic.Int32
	var used atomic.Value
	cloud := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		over := time.Now().UTC().Format(time.RFC3339) // so each request needs new keys
		switch {
		case strings.HasPrefix(r.URL.Path, "/bkt"):
			used.Store(r.Header.Get("Authorization"))
		case r.FormValue("WebIdentityToken") == "of the pod":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>key%d</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, issued.Add(1), over)
		case r.URL.Path == "/container", strings.HasSuffix(r.URL.Path, "/security-credentials/broker"):
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"key%d","SecretAccessKey":"s","Token":"t","Expiration":%q}`, issued.Add(1), over)
		default: // the instance's token, and the name of its role
			fmt.Fprint(w, "broker")
		}
	}))
	defer cloud.Close()
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("of the pod"), 0o600))
	sources := []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"}
	for name, variables := range map[string]map[string]string{
		"web identity": {sources[0]: token}, "container": {sources[1]: cloud.URL + "/container"}, "instance": {},
	} {
		t.Run(name, func(t *testing.T) {
			for _, source := range sources {
				t.Setenv(source, variables[source])
			}
			for _, endpoint := range []string{"AWS_ENDPOINT_URL_STS", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_ENDPOINT_URL_S3"} {
				t.Setenv(endpoint, cloud.URL)
			}
			p, err := Open("s3://bkt/prefix?region=here&keys=role", Private, os.Getenv)
			require.NoError(t, err)
			for range 2 {
				before := issued.Load()
				require.NoError(t, p.Put(t.Context(), "a", nil))
				require.Greater(t, issued.Load(), before)
				require.Regexp(t, fmt.Sprintf(`Credential=key%d/\d+/here/`, issued.Load()), used.Load())
			}
		})
	}
}

func TestAnAddressByNameHasParameters(t *testing.T) {
	p, err := Open("s3://bkt/b?region=eu-west-1", Private, func(name string) string {
		return map[string]string{"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "s", "AWS_REGION": "us-west-2"}[name]
	})
	require.NoError(t, err)
	require.Equal(t, "https://s3.eu-west-1.amazonaws.com/bkt/b", p.String())
	for address, want := range map[string]string{"http://127.0.0.1/bkt?regoin=a": `no parameter "regoin"`, "http://127.0.0.1/bkt?keys=mine": "only the value role"} {
		_, err = Open(address, Private, keys)
		require.ErrorContains(t, err, want)
	}
}

// refusingBucket answers each request with an error. Without a code, the answer is that of a proxy.
func refusingBucket(t *testing.T, status int, code string) Store {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if code == "" {
			w.WriteHeader(status)
			return
		}
		refuse(w, status, code)
	}))
	t.Cleanup(server.Close)
	p, err := Open(server.URL+"/bkt?region=here", Private, keys)
	require.NoError(t, err)
	return p
}

func TestAMissingObjectCountsAsDeleted(t *testing.T) {
	require.NoError(t, refusingBucket(t, http.StatusNotFound, "NoSuchKey").Delete(t.Context(), "a"))
	require.ErrorContains(t, refusingBucket(t, http.StatusNotFound, "NoSuchBucket").Delete(t.Context(), "a"), "NoSuchBucket")
	require.ErrorContains(t, refusingBucket(t, http.StatusNotFound, "").Delete(t.Context(), "a"), "not from S3")
}
