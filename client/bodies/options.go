package bodies

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Keys contains the credentials that sign S3 requests. Without credentials, requests are anonymous.
type Keys struct {
	Access, Secret string
	Token          string // session token of temporary credentials
}

// Option configures a [Bucket].
type Option func(*options)

type options struct{ s3 minio.Options }

// WithKeys calls get for the credentials of each request, so that temporary credentials can be renewed. get should cache the credentials.
// The context passed to get ends after 30 s. If get fails, the request fails.
func WithKeys(get func(context.Context) (Keys, error)) Option {
	return func(o *options) { o.s3.Creds = credentials.New(credentialsProvider(get)) }
}

// WithTransport sends the requests through t, for example to use a private certificate authority or a proxy. The default transport uses the
// system's authorities and obeys HTTPS_PROXY.
func WithTransport(t http.RoundTripper) Option { return func(o *options) { o.s3.Transport = t } }

// credentialsProvider adapts the function given to WithKeys to minio's credentials.Provider. If it is nil, requests are anonymous.
type credentialsProvider func(context.Context) (Keys, error)

func (credentialsProvider) IsExpired() bool { return true }

func (get credentialsProvider) Retrieve() (credentials.Value, error) {
	return get.RetrieveWithCredContext(nil)
}

func (get credentialsProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	anonymous := credentials.Value{SignerType: credentials.SignatureAnonymous}
	if get == nil {
		return anonymous, nil
	}
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	// The call of get needs its own timeout: concurrent S3 requests share the call, so their deadlines do not apply to it.
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	keys, err := get(ctx)
	switch {
	case err != nil || keys == Keys{}:
		return anonymous, err
	case keys.Access == "" || keys.Secret == "":
		return anonymous, errors.New("the access key or the secret key is empty: give both")
	}
	return credentials.Value{AccessKeyID: keys.Access, SecretAccessKey: keys.Secret, SessionToken: keys.Token, SignerType: credentials.SignatureV4}, nil
}
