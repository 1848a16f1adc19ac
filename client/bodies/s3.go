package bodies

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/metaqio/metaq/internal/base/bucket"
	"github.com/metaqio/metaq/internal/base/compress"
)

// Bucket is a client.BodyStore that stores each body as an object in an S3 bucket.
type Bucket struct {
	s3   *minio.Client
	name string
}

// S3 returns a store in an existing S3 bucket, like [NewBucket], with a fixed access key and secret key.
func S3(address, accessKey, secretKey string) (*Bucket, error) {
	return NewBucket(address, WithKeys(func(context.Context) (Keys, error) { return Keys{Access: accessKey, Secret: secretKey}, nil }))
}

// NewBucket returns a store in an existing bucket of S3 or a compatible service. It makes no request. Credentials come only from
// [WithKeys], never from the environment or a cloud's metadata service.
//
// The address is https://host/bucket (path style) or https://bucket.host (virtual-hosted style). Requests use the same style, except that
// Alibaba OSS, Tencent COS and Huawei OBS always get the virtual-hosted style. The address may have query parameters:
//
//   - style=virtual or style=path sets the style. https://bucket.host needs style=virtual, unless host begins with s3, oss, cos or obs.
//   - region=NAME is the region to sign for. By default it is taken from an Amazon host name, or requested once from the service.
func NewBucket(address string, opts ...Option) (*Bucket, error) {
	var o options
	WithKeys(nil)(&o)
	for _, set := range opts {
		set(&o)
	}
	s3, name, err := bucket.Open(address, o.s3)
	if err != nil {
		return nil, err
	}
	return &Bucket{s3, name}, nil
}

// safeObjectName matches the object names that every service stores unchanged, even a service that keeps objects as files.
var safeObjectName = regexp.MustCompile(`^[\w-][\w.-]{0,254}$`)

// Put stores a message body as an object and returns the object's name. The name is id, if id has at most 255 letters, digits, dots,
// hyphens and underscores, and does not begin with a dot. Otherwise the name is a hash of id.
func (b *Bucket) Put(ctx context.Context, id string, body []byte) (ref string, err error) {
	if !safeObjectName.MatchString(id) {
		id = fmt.Sprintf("%x", sha256.Sum256([]byte(id)))
	}
	_, err = b.s3.PutObject(ctx, b.name, id, bytes.NewReader(body), int64(len(body)), bucket.Whole)
	if err != nil {
		return "", fmt.Errorf("store body in bucket %s: %w", b.name, bucket.Explain(err, "s3:PutObject"))
	}
	return id, nil
}

// Get reads a body. The error wraps fs.ErrNotExist only if the service itself says that the bucket has no such object.
func (b *Bucket) Get(ctx context.Context, ref string) ([]byte, error) {
	body, err := b.readObject(ctx, ref)
	if err != nil {
		return nil, fmt.Errorf("read body from bucket %s: %w", b.name, bucket.Explain(err, "s3:GetObject, and s3:ListBucket to learn that a body is gone"))
	}
	return body, nil
}

func (b *Bucket) readObject(ctx context.Context, ref string) ([]byte, error) {
	if slices.Contains(strings.Split(ref, "/"), "..") { // a proxy may resolve ".." to a path outside the bucket
		return nil, fmt.Errorf("the reference %q leads out of the bucket", ref)
	}
	return bucket.Read(ctx, b.s3, b.name, ref, compress.MaxSize)
}
