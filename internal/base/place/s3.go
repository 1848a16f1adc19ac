package place

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/metaqio/metaq/internal/base/bucket"
)

// requestTime ends a request that hangs, with its retries.
const requestTime = 5 * time.Minute

type s3 struct {
	client              *minio.Client
	name, prefix, shown string // the prefix is empty, or ends with a slash
}

func openBucket(address string, getenv func(string) string) (Place, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, errors.New("the address of the bucket is no URL: write https://HOST/BUCKET/PREFIX") // the parser's error may quote a secret
	}
	access, secret := getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY")
	name, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	switch {
	case u.User != nil || access == "" || secret == "":
		return nil, errors.New("give the keys of the bucket in the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and not in its address")
	case name != "" && bucket.InHost(u.Host) && !u.Query().Has("style"):
		return nil, fmt.Errorf("%s seems to begin with a bucket: write https://HOST/BUCKET/PREFIX, or add ?style=path", u.Host)
	case prefix != "" && slices.ContainsFunc(strings.Split(prefix, "/"), func(s string) bool { return strings.Trim(s, ".") == "" }):
		return nil, fmt.Errorf("the prefix %q has an empty part, or one of dots", prefix)
	case prefix != "":
		prefix += "/"
	}
	p := &s3{prefix: prefix, shown: u.Scheme + "://" + u.Host + u.Path}
	u.Path, u.RawPath = "/"+name, ""
	keys := credentials.NewStaticV4(access, secret, getenv("AWS_SESSION_TOKEN"))
	if p.client, p.name, err = bucket.Open(u.String(), minio.Options{Creds: keys}); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *s3) String() string { return p.shown }

// do makes a request that needs a permission.
func (p *s3) do(ctx context.Context, needs string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	err := request(ctx)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return fmt.Errorf("bucket %s cannot be reached; check its address and the network: %w", p.shown, bucket.Explain(failed.Err, needs))
	}
	if err != nil {
		return fmt.Errorf("bucket %s: %w", p.shown, bucket.Explain(err, needs))
	}
	return nil
}

func (p *s3) Put(ctx context.Context, name string, content []byte) error {
	return p.do(ctx, "s3:PutObject", func(ctx context.Context) error {
		_, err := p.client.PutObject(ctx, p.name, p.prefix+name, bytes.NewReader(content), int64(len(content)), bucket.Whole)
		return err
	})
}

func (p *s3) Get(ctx context.Context, name string) (content []byte, err error) {
	err = p.do(ctx, "s3:GetObject and s3:ListBucket", func(ctx context.Context) error {
		content, err = bucket.Read(ctx, p.client, p.name, p.prefix+name)
		return err
	})
	return content, err
}

func (p *s3) List(ctx context.Context, folder string) (files []File, err error) {
	err = p.do(ctx, "s3:ListBucket", func(ctx context.Context) error {
		for o := range p.client.ListObjectsIter(ctx, p.name, minio.ListObjectsOptions{Prefix: p.prefix + folder + "/"}) {
			if o.Err != nil {
				return o.Err
			}
			if !strings.HasSuffix(o.Key, "/") {
				files = append(files, File{strings.TrimPrefix(o.Key, p.prefix), o.Size, o.LastModified})
			}
		}
		return ctx.Err() // the list ends silently then
	})
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files, err
}

func (p *s3) Delete(ctx context.Context, name string) error {
	return p.do(ctx, "s3:DeleteObject", func(ctx context.Context) error {
		return p.client.RemoveObject(ctx, p.name, p.prefix+name, minio.RemoveObjectOptions{})
	})
}
