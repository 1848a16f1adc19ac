package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/metaqio/metaq/internal/base/bounded"
)

// Open makes a client for an address, and returns the bucket's name. It makes no request. The address decides TLS, region and the form of requests.
func Open(address string, o minio.Options) (s3 *minio.Client, name string, err error) {
	at, err := locate(address)
	if err == nil {
		o.Secure, o.Region, o.BucketLookup = at.secure, at.region, minio.BucketLookupPath
		if at.virtual {
			o.BucketLookup = minio.BucketLookupDNS
		}
		s3, err = minio.New(at.endpoint, &o)
	}
	if err != nil {
		return nil, "", fmt.Errorf("address of bucket: %w", err)
	}
	// The library replaces an Amazon host by one from its table, which private networks may not reach, and which lacks new regions.
	s3.SetS3EnableDualstack(strings.Contains(at.endpoint, ".dualstack."))
	if amazonRegional.MatchString(at.endpoint) && !strings.Contains(at.bucket, ".") {
		s3.SetS3TransferAccelerate(at.endpoint) // its only way to keep a host
	}
	return s3, at.bucket, nil
}

// Whole has the options that upload an object in a single request.
var Whole = minio.PutObjectOptions{
	DisableMultipart:     true, // parts of an interrupted upload would stay, and cost
	DisableContentSha256: true, // it comes as aws-chunked, which some services refuse
	SendContentMd5:       true, // so the service checks the body; buckets with Object Lock demand it
}

// Stream opens an object for reading. It returns a [*bounded.Error] if the service reports a size above limit.
func Stream(ctx context.Context, s3 *minio.Client, bucket, key string, limit int64) (io.ReadCloser, error) {
	object, info, _, err := minio.Core{Client: s3}.GetObject(ctx, bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	if err := bounded.Check(info.Size, limit, "bytes"); err != nil {
		return nil, errors.Join(err, object.Close())
	}
	return object, nil
}

// Read returns the content of an object of at most limit bytes.
func Read(ctx context.Context, s3 *minio.Client, bucket, key string, limit int64) ([]byte, error) {
	object, err := Stream(ctx, s3, bucket, key, limit)
	if err != nil {
		return nil, err
	}
	content, err := bounded.ReadAll(object, limit)
	return content, errors.Join(err, object.Close())
}

// InHost reports whether a host name begins with a bucket.
func InHost(host string) bool { return bucketHost.MatchString(host) }

// ErrExpired is wrapped by the error of a request whose temporary credentials have expired.
var ErrExpired = errors.New("the keys have expired")

// frozenError is the error of an object in a storage class that cannot be read.
type frozenError struct{}

func (frozenError) Error() string {
	return "the object is frozen: restore it in the bucket, and remove the lifecycle rule that has changed its storage class"
}
func (frozenError) Unwrap() error { return fs.ErrInvalid }

// Explain adds a remedy to the error of a failed S3 request, and decides whether the error means that the object does not exist. needs
// names the permissions that the request requires.
func Explain(err error, needs string) error {
	if errors.Is(err, fs.ErrNotExist) { // a file with keys or certificates, not the object
		return errors.New(err.Error())
	}
	switch answer := minio.ToErrorResponse(err); answer.Code {
	case minio.NoSuchKey:
		if answer.XMLName.Local == "" { // the library has made the code up
			return errors.New("404 Not Found, but not from S3: check the address, and proxies on the way")
		}
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	case "InvalidObjectState":
		return frozenError{}
	case "ExpiredToken", "SecurityTokenExpired":
		return fmt.Errorf("%w: %w", ErrExpired, err)
	case minio.AccessDenied:
		return fmt.Errorf("%w (the keys need %s)", err, needs)
	case minio.AuthorizationHeaderMalformed, minio.InvalidRegion, "PermanentRedirect":
		return fmt.Errorf("%w (check the host, and give the bucket's region in the address: ?region=NAME)", err)
	case "SecondLevelDomainForbidden", "PathStyleDomainForbidden", "VirtualHostDomainRequired":
		return fmt.Errorf("%w (add ?style=virtual to the address)", err)
	}
	return err
}
