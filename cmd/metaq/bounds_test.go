package main

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/tools/export/table"
	"github.com/metaqio/metaq/message"
)

// fileIn writes a file below a new folder, and extends it to a size without taking room on the disk.
func fileIn(t *testing.T, name, content string, size int64) (folder, path string) {
	folder = t.TempDir()
	path = filepath.Join(folder, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	require.NoError(t, os.Truncate(path, max(size, int64(len(content)))))
	return folder, path
}

func TestOversizedFilesAreRefusedCheaply(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders")
	const manifest = "backups/20260101T000000.000Z.json"
	empties := `{"topics":[` + strings.Repeat("{},", 1<<21) + "{}]}"
	for _, c := range []struct {
		line, name, content string
		size                int64
		want                string
	}{
		{"definitions import FILE", "d.yaml", "", 64<<20 + 1, "more than 67108864 bytes, which is the limit: split the file"},
		{"definitions import FILE", "d.json", empties, 0, "more than 2097152 names and values"},
		{"access import FILE", "acl.yml", "", 1<<20 + 1, "more than 1048576 bytes"},
		{"message send -t orders --file FILE", "body", "", 64<<20 + 1, "more than 67108864 bytes"},
		{"message send -t orders --from-parquet FILE", "a.parquet", "", 16<<30 + 1, "more than 17179869184 bytes"},
		{"message send -t orders --from-parquet FILE", "a.parquet", "", 1 << 30, "is no Parquet file"},
		{"export parquet -t orders --to FOLDER", "_export/export.json", "", 512<<20 + 1, "more than 536870912 bytes"},
		{"export parquet -t orders --to FOLDER", "_export/export.json", empties, 0, "more than 4194304 items in lists"},
		{"backup verify --from FOLDER", manifest, "", 512<<20 + 1, "more than 536870912 bytes"},
		{"backup verify --from FOLDER", manifest, empties, 0, "more than 2097152 items in lists"},
	} {
		folder, path := fileIn(t, c.name, c.content, c.size)
		line := strings.NewReplacer("FILE", path, "FOLDER", folder).Replace(c.line)
		if !strings.HasPrefix(line, "backup") {
			line += " -s " + l.server
		}
		var out string
		var err error
		require.Less(t, testenv.Allocated(func() { out, err = runLine("", line) }), int64(16<<20+16*len(c.content)), c.line)
		require.Error(t, err, c.line)
		require.Contains(t, out+err.Error(), c.want, c.line)
	}
	fails(t, "more than 131072 bytes", strings.Repeat("x", 1<<20), "login admin -s "+l.server)
}

func TestOversizedAnswersAreRefusedCheaply(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/bytes") {
			w.Header().Set("Content-Length", "536870913")
			return
		}
		io.WriteString(w, "["+strings.Repeat("0,", 1<<20)+"0]")
	}))
	defer server.Close()
	c := apiclient.Client{Address: server.URL}
	var into []table.Message
	require.ErrorContains(t, c.Do(t.Context(), http.MethodGet, "/bytes", nil, &into), "more than 536870912 bytes")
	require.ErrorContains(t, c.Do(t.Context(), http.MethodGet, "/items", nil, &into), "more than 1048576 items in lists")
	require.Empty(t, into)
}

func TestAReplayStaysInItsTopic(t *testing.T) {
	l := startLive(t)
	var file bytes.Buffer
	w := table.NewWriter(&file, "broker-a", "none")
	properties := "INNER_MULTI_DISPATCH\x01%LMQ%plain,%LMQ%$orders$a\x02__LITE_TOPIC\x01a\x02RETRY_TOPIC\x01other\x02k\x01v"
	require.NoError(t, w.Add(&message.Record{Properties: []byte(properties)}, []byte("x")))
	require.NoError(t, w.Close())
	_, path := fileIn(t, "a.parquet", file.String(), 0)
	for topic, want := range map[string][2]string{"again": {}, "orders": {"%LMQ%$orders$a", "a"}} {
		l.ok("message send -t " + topic + " --from-parquet " + path)
		var got struct{ Properties map[string]string }
		l.json("message tail --from earliest -c 1 -t "+topic, &got)
		require.Equal(t, want, [2]string{got.Properties[message.PropertyMultiDispatch], got.Properties[message.PropertyLiteTopic]})
		require.Equal(t, "v", got.Properties["k"])
		require.NotContains(t, got.Properties, message.PropertyRetryTopic)
	}
}
