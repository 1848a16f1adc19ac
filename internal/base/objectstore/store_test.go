package objectstore

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func keys(string) string { return "static" }

func TestAFolderKeepsWhatWasPutOverAPowerCut(t *testing.T) {
	disk, ctx := vfs.NewCrashableMem(), t.Context()
	p := Folder(disk, "root")
	for _, name := range []string{"a/b/2", "a/b/1", "a/b/3", "a/b/deeper/4"} {
		require.NoError(t, p.Put(ctx, name, []byte(name)))
	}
	require.NoError(t, p.Delete(ctx, "a/b/3"))
	p = Folder(disk.CrashClone(vfs.CrashCloneCfg{}), "root")
	files, err := p.List(ctx, "a/b")
	require.NoError(t, err)
	require.Len(t, files, 2)
	content, err := p.Get(ctx, files[0].Name, 5)
	require.NoError(t, err)
	require.Equal(t, "a/b/1", string(content))
	_, err = p.Get(ctx, "a/b/3", 5)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestWrongAddressesAreExplained(t *testing.T) {
	for address, want := range map[string]string{
		"":                              "name a folder",
		"ftp://bucket/prefix":           "https://HOST/BUCKET/PREFIX",
		"http://k:secret@127.0.0.1/bkt": "not in its address",
		"http://127.0.0.1":              "names no bucket",
		"http://127.0.0.1/bkt/a/../b":   "one of dots",
		"http://bkt.s3.test/prefix":     "seems to begin with a bucket",
	} {
		_, err := Open(address, Private, keys)
		require.ErrorContains(t, err, want, address)
		require.NotContains(t, err.Error(), "secret")
	}
	_, err := Open("http://127.0.0.1/bkt", Private, func(string) string { return "" })
	require.ErrorContains(t, err, "AWS_ACCESS_KEY_ID")
}

func TestAnUnreachableBucketIsNotAnEmptyOne(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			c.Close()
		}
	}()
	p, err := Open("http://"+ln.Addr().String()+"/bkt/prefix", Private, keys)
	require.NoError(t, err)
	_, err = p.List(t.Context(), "backups")
	require.ErrorContains(t, err, "/bkt/prefix cannot be reached; check its address")
}

func TestABucketByNameFindsItsService(t *testing.T) {
	for want, variables := range map[string]map[string]string{
		"https://s3.us-east-1.amazonaws.com/bkt/a b":     {},
		"https://s3.eu-west-1.amazonaws.com/bkt/a b":     {"AWS_DEFAULT_REGION": "eu-west-1"},
		"https://s3.cn-north-1.amazonaws.com.cn/bkt/a b": {"AWS_REGION": "cn-north-1"},
		"http://127.0.0.1:9000/bkt/a b":                  {"AWS_ENDPOINT_URL": "http://127.0.0.1:9000/"},
	} {
		variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"] = "static", "static"
		p, err := Open("s3://bkt/a b", Private, func(name string) string { return variables[name] })
		require.NoError(t, err)
		require.Equal(t, want, p.String())
	}
}

func TestADraftIsHiddenAndReplacesNothing(t *testing.T) {
	disk, ctx := vfs.NewCrashableMem(), t.Context()
	p := Folder(disk, "root")
	d, err := p.Create("a/b.parquet")
	require.NoError(t, err)
	files, err := p.List(ctx, "a")
	require.NoError(t, err)
	require.Regexp(t, `^a/\.`, files[0].Name)
	final, _ := Unfinished(files[0].Name)
	require.Equal(t, "a/b.parquet", final)

	require.NoError(t, PutNew(ctx, p, final, []byte("first")))
	require.ErrorIs(t, d.Publish(ctx), fs.ErrExist)
	d.Discard()
	content, err := Folder(disk.CrashClone(vfs.CrashCloneCfg{}), "root").Get(ctx, final, 1<<20)
	require.NoError(t, err)
	require.Equal(t, "first", string(content))
	for file, err := range p.Walk(ctx) {
		require.NoError(t, err)
		require.Equal(t, final, file.Name)
	}
}

func TestAFileIsReadOnlyToALimit(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader("abcdef"))
	}))
	defer server.Close()
	bucket, err := Open(server.URL+"/bkt?region=here", Private, keys)
	require.NoError(t, err)
	folder, ctx := Folder(vfs.NewMem(), "root"), t.Context()
	require.NoError(t, folder.Put(ctx, "a", []byte("abcdef")))
	for _, p := range []Store{folder, bucket} {
		_, err := p.Get(ctx, "a", 5)
		require.ErrorContains(t, err, "more than 5 bytes")
		_, _, err = p.Open(ctx, "a", 5)
		require.ErrorContains(t, err, "more than 5 bytes")
		file, size, err := p.Open(ctx, "a", 6)
		require.NoError(t, err)
		content, err := io.ReadAll(io.NewSectionReader(file, 0, size))
		require.NoError(t, errors.Join(err, file.Close()))
		require.Equal(t, "abcdef", string(content))
	}
}

func TestAFileOfARemovedFolderCountsAsDeletedUnlessTheRootIsMissing(t *testing.T) {
	disk := vfs.NewMem()
	p := Folder(disk, "root")
	require.NoError(t, p.Put(t.Context(), "topic/object", nil))
	require.NoError(t, disk.RemoveAll("root/topic"))
	require.NoError(t, p.Delete(t.Context(), "topic/object"))
	require.NoError(t, disk.RemoveAll("root"))
	require.ErrorIs(t, p.Delete(t.Context(), "topic/object"), fs.ErrNotExist)
}
