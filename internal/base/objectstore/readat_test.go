package objectstore

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

func TestARangeIsReadWholeOrNotAtAll(t *testing.T) {
	const content = "0123456789"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/bkt/proxied":
			r.Header.Del("Range")
			fallthrough
		case "/bkt/digits":
			http.ServeContent(w, r, "", time.Now(), strings.NewReader(content))
		case "/bkt/frozen":
			refuse(w, http.StatusForbidden, "InvalidObjectState")
		default:
			refuse(w, http.StatusNotFound, "NoSuchKey")
		}
	}))
	defer server.Close()
	bucket, err := Open(server.URL+"/bkt?region=here", Private, keys)
	require.NoError(t, err)
	folder, part := Folder(vfs.NewMem(), "root"), make([]byte, 3)
	require.NoError(t, folder.Put(t.Context(), "digits", []byte(content)))
	_, err = bucket.Get(t.Context(), "frozen", 10)
	require.ErrorIs(t, err, fs.ErrInvalid)
	require.ErrorContains(t, bucket.ReadAt(t.Context(), "frozen", part, 0), "restore it in the bucket")
	for _, p := range []Store{folder, bucket} {
		for _, off := range []int64{0, 4, 7} {
			require.NoError(t, p.ReadAt(t.Context(), "digits", part, off))
			require.Equal(t, content[off:off+3], string(part))
		}
		require.ErrorIs(t, p.ReadAt(t.Context(), "digits", part, 8), ErrShort)
		require.ErrorIs(t, p.ReadAt(t.Context(), "digits", part, 20), ErrShort)
		require.ErrorIs(t, p.ReadAt(t.Context(), "absent", part, 0), fs.ErrNotExist)
	}
	require.ErrorContains(t, bucket.ReadAt(t.Context(), "proxied", part, 4), "ignores the header Range")
}
