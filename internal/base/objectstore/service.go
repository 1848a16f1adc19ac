package objectstore

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// dialect describes a storage service that uses its own header instead of If-None-Match.
type dialect struct {
	domain    string
	requestID string // a header of all its answers, also under another name
	forbid    string
}

var dialects = []dialect{
	{".aliyuncs.com", "X-Oss-Request-Id", "X-Oss-Forbid-Overwrite"},
	{".myqcloud.com", "X-Cos-Request-Id", "X-Cos-Forbid-Overwrite"},
}

// signedRegion finds the region in the header Authorization.
var signedRegion = regexp.MustCompile(`/\d{8}/([^/]*)/s3/aws4_request`)

// service is the transport to a bucket. It translates conditional writes, because the library sends no headers of other services.
type service struct {
	next          http.RoundTripper
	keys          *credentials.Credentials
	dialect       atomic.Pointer[dialect] // nil: Amazon's
	unconditional atomic.Bool             // it has refused a conditional write
}

func newService(address *url.URL, keys *credentials.Credentials) (*service, error) {
	next, err := minio.DefaultTransport(address.Scheme == "https")
	s := &service{next: next, keys: keys}
	for i := range dialects {
		if strings.HasSuffix(strings.ToLower(address.Hostname()), dialects[i].domain) {
			s.dialect.Store(&dialects[i])
		}
	}
	return s, err
}

// RoundTrip implements [http.RoundTripper].
func (s *service) RoundTrip(r *http.Request) (answer *http.Response, err error) {
	d := s.dialect.Load()
	translated := d != nil && r.Method == http.MethodPut && r.Header.Get("If-None-Match") != ""
	if translated {
		if r, err = s.translate(r, d); err != nil {
			return nil, err
		}
	}
	if answer, err = s.next.RoundTrip(r); err != nil {
		return nil, err
	}
	for i := range dialects {
		if answer.Header[dialects[i].requestID] != nil {
			s.dialect.Store(&dialects[i])
		}
	}
	if translated && answer.StatusCode == http.StatusConflict {
		answer.StatusCode = http.StatusPreconditionFailed
	}
	return answer, nil
}

// translate replaces the condition of a request, and signs it again.
func (s *service) translate(r *http.Request, d *dialect) (*http.Request, error) {
	region := signedRegion.FindStringSubmatch(r.Header.Get("Authorization"))
	if region == nil {
		return nil, errors.New("the request has no signature of version 4")
	}
	keys, err := s.keys.GetWithContext(nil)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Header.Del("If-None-Match")
	r.Header.Set(d.forbid, "true")
	return signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region[1]), nil
}
