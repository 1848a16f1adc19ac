package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/bucket"
)

// requestTime ends a request that hangs, with its retries.
const requestTime = 5 * time.Minute

type s3 struct {
	client              *minio.Client
	name, prefix, shown string // the prefix is empty, or ends with a slash
	service             *service
	keys                *credentials.Credentials
	renewed             bool // the keys are those of a role
}

// openBucketByName finds the service of bucket/prefix as Amazon's tools do.
func openBucketByName(name string, getenv func(string) string) (Store, error) {
	name, parameters, _ := strings.Cut(name, "?")
	query, err := url.ParseQuery(parameters)
	if err != nil {
		return nil, errors.New("the text after ? in the address of the bucket is no list of parameters, such as ?region=eu-west-1")
	}
	region := cmp.Or(query.Get("region"), getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"))
	host := "s3." + cmp.Or(region, "us-east-1") + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		host += ".cn"
	}
	u, err := url.Parse(cmp.Or(getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL"), "https://"+host))
	if err != nil || u.Host == "" {
		return nil, errors.New("AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL has to be a URL like https://HOST, and AWS_REGION a name like eu-west-1")
	}
	if region != "" {
		query.Set("region", region)
	}
	u.Path, u.RawQuery = "/"+name, query.Encode()
	return openBucket(u.String(), getenv)
}

func openBucket(address string, getenv func(string) string) (Store, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, errors.New("the address of the bucket is no URL: write https://HOST/BUCKET/PREFIX") // the parser's error may quote a secret
	}
	query := u.Query()
	keys, err := keysOf(query, getenv)
	name, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	switch {
	case u.User != nil:
		return nil, errNoKeys
	case err != nil:
		return nil, err
	case name != "" && bucket.InHost(u.Host) && !u.Query().Has("style"):
		return nil, fmt.Errorf("%s seems to begin with a bucket: write https://HOST/BUCKET/PREFIX, or add ?style=path", u.Host)
	case prefix != "" && slices.ContainsFunc(strings.Split(prefix, "/"), func(s string) bool { return strings.Trim(s, ".") == "" }):
		return nil, fmt.Errorf("the prefix %q has an empty part, or one of dots", prefix)
	case prefix != "":
		prefix += "/"
	}
	p := &s3{prefix: prefix, shown: u.Scheme + "://" + u.Host + u.Path, keys: keys, renewed: query.Has(keysParameter)}
	query.Del(keysParameter)
	u.Path, u.RawPath, u.RawQuery = "/"+name, "", query.Encode()
	if p.service, err = newService(u, keys); err != nil {
		return nil, err
	}
	if p.client, p.name, err = bucket.Open(u.String(), minio.Options{Creds: keys, Transport: p.service}); err != nil {
		return nil, err
	}
	return p, nil
}

func (p *s3) String() string { return p.shown }

// do makes a request that needs a permission.
func (p *s3) do(ctx context.Context, needs string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if _, err := p.keys.GetWithContext(nil); err != nil {
		return fmt.Errorf("bucket %s: get the keys of the role (keys=role): %w", p.shown, err)
	}
	err := request(ctx)
	if p.renewed && errors.Is(bucket.Explain(err, needs), bucket.ErrExpired) { // sooner than they were said to
		p.keys.Expire()
		return fmt.Errorf("bucket %s: %w", p.shown, err)
	}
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

func (p *s3) Get(ctx context.Context, name string, limit int64) (content []byte, err error) {
	err = p.do(ctx, "s3:GetObject and s3:ListBucket", func(ctx context.Context) error {
		content, err = bucket.Read(ctx, p.client, p.name, p.prefix+name, limit)
		return err
	})
	return content, err
}

func (p *s3) ReadAt(ctx context.Context, name string, b []byte, off int64) error {
	return p.do(ctx, "s3:GetObject and s3:ListBucket", func(ctx context.Context) error {
		var options minio.GetObjectOptions
		if err := options.SetRange(off, off+int64(len(b))-1); err != nil {
			return err
		}
		object, info, header, err := minio.Core{Client: p.client}.GetObject(ctx, p.name, p.prefix+name, options)
		if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
			return ErrShort
		}
		if err != nil {
			return err
		}
		switch {
		case off > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", off)):
			err = errors.New("the service, or a proxy on the way, ignores the header Range")
		case info.Size >= 0 && info.Size < int64(len(b)):
			err = ErrShort
		default:
			_, err = io.ReadFull(object, b)
		}
		return errors.Join(err, object.Close())
	})
}

func (p *s3) Open(ctx context.Context, name string, limit int64) (_ Content, size int64, err error) {
	file, err := newTemporary()
	if err != nil {
		return nil, 0, err
	}
	err = p.do(ctx, "s3:GetObject and s3:ListBucket", func(ctx context.Context) error {
		object, err := bucket.Stream(ctx, p.client, p.name, p.prefix+name, limit)
		if err != nil {
			return err
		}
		size, err = io.Copy(file, bounded.Reader(object, limit))
		return errors.Join(err, object.Close())
	})
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, size, nil
}

func (p *s3) Has(ctx context.Context, name string) (bool, error) {
	for file, err := range p.list(ctx, minio.ListObjectsOptions{Prefix: p.prefix + name, MaxKeys: 1}) { // the answer to HEAD names no cause
		return file.Name == name, err
	}
	return false, nil
}

func (p *s3) List(ctx context.Context, folder string) (files []File, err error) {
	for file, err := range p.list(ctx, minio.ListObjectsOptions{Prefix: p.prefix + folder + "/"}) {
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Name, b.Name) })
	return files, nil
}

func (p *s3) Walk(ctx context.Context) iter.Seq2[File, error] {
	return p.list(ctx, minio.ListObjectsOptions{Prefix: p.prefix, Recursive: true})
}

func (p *s3) list(ctx context.Context, options minio.ListObjectsOptions) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		err := p.do(ctx, "s3:ListBucket", func(ctx context.Context) error {
			for o := range p.client.ListObjectsIter(ctx, p.name, options) {
				if o.Err != nil {
					return o.Err
				}
				if !strings.HasSuffix(o.Key, "/") && !yield(File{strings.TrimPrefix(o.Key, p.prefix), o.Size, o.LastModified}, nil) {
					return nil
				}
			}
			return ctx.Err() // the list ends silently then
		})
		if err != nil {
			yield(File{}, err)
		}
	}
}

func (p *s3) Delete(ctx context.Context, name string) error {
	err := p.do(ctx, "s3:DeleteObject", func(ctx context.Context) error {
		return p.client.RemoveObject(ctx, p.name, p.prefix+name, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, fs.ErrNotExist) { // Google Cloud Storage answers 404 where S3 answers 204
		return nil
	}
	return err
}

// temporary is a temporary file that Close removes.
type temporary struct{ *os.File }

func newTemporary() (temporary, error) {
	file, err := os.CreateTemp("", "metaq-bucket-")
	if err != nil {
		return temporary{}, fmt.Errorf("%w (TMPDIR names the folder for temporary files)", err)
	}
	_ = os.Remove(file.Name()) // so that a killed process leaves nothing; on Windows, Close removes the file
	return temporary{file}, nil
}

func (t temporary) Close() error {
	err := t.File.Close()
	_ = os.Remove(t.Name()) // see newTemporary
	return err
}

// upload is a draft in a temporary file, which one request stores.
type upload struct {
	temporary
	store *s3
	key   string
}

func (p *s3) Create(name string) (Draft, error) {
	file, err := newTemporary()
	if err != nil {
		return nil, err
	}
	return &upload{file, p, p.prefix + name}, nil
}

func (u *upload) Publish(ctx context.Context) error {
	size, err := u.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	return u.store.do(ctx, "s3:PutObject", func(ctx context.Context) error {
		for {
			options, conditional := bucket.Whole, !u.store.service.unconditional.Load()
			if conditional {
				options.SetMatchETagExcept("*")
			}
			var attempts atomic.Int32
			counting := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { attempts.Add(1) }})
			_, err := u.store.client.PutObject(counting, u.store.name, u.key, io.NewSectionReader(u.File, 0, size), size, options)
			switch answer := minio.ToErrorResponse(err); {
			case answer.StatusCode == http.StatusPreconditionFailed && attempts.Load() > 1:
				return fmt.Errorf("%s: %w, %w", u.key, fs.ErrExist, ErrRepeated)
			case answer.StatusCode == http.StatusPreconditionFailed:
				return fmt.Errorf("%s: %w", u.key, fs.ErrExist)
			case answer.StatusCode == http.StatusNotImplemented && conditional: // then it is like a service that ignores the condition
				u.store.service.unconditional.Store(true)
			case answer.Code != "ConditionalRequestConflict": // another upload of the name was under way
				return err
			}
		}
	})
}

func (u *upload) Discard() { _ = u.Close() } // the content is not needed
