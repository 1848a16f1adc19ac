package bodies_test

import (
	"bytes"
	"io/fs"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/bodies"
)

// store checks what clients need of one.
func store(t *testing.T, s client.BodyStore) {
	body := bytes.Repeat([]byte("large "), 1<<18)
	ref, err := s.Put(t.Context(), "7F0000010000", body)
	require.NoError(t, err)
	got, err := s.Get(t.Context(), ref)
	require.NoError(t, err)
	require.True(t, bytes.Equal(body, got))
	_, err = s.Get(t.Context(), "7F0000010001")
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestFolder(t *testing.T) {
	s, err := bodies.Dir(t.TempDir())
	require.NoError(t, err)
	store(t, s)
	for _, id := range []string{"", "../x", "a/b", "/etc/passwd"} {
		_, err = s.Put(t.Context(), id, nil)
		require.Error(t, err, id)
		_, err = s.Get(t.Context(), id)
		require.Error(t, err, id)
	}
	n, err := s.Clean(time.Hour)
	require.NoError(t, err)
	require.Zero(t, n)
	n, err = s.Clean(-time.Hour)
	require.NoError(t, err)
	require.Equal(t, 1, n)
}

func TestBucket(t *testing.T) {
	memory := s3mem.New()
	require.NoError(t, memory.CreateBucket("large"))
	srv := httptest.NewServer(gofakes3.New(memory).Server())
	defer srv.Close()
	s, err := bodies.S3(srv.URL+"/large", "key", "secret")
	require.NoError(t, err)
	store(t, s)
	for _, address := range []string{"", "large", "ftp://host/large", srv.URL, srv.URL + "/a/b"} {
		_, err := bodies.S3(address, "", "")
		require.Error(t, err, address)
	}
}
