package console_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheNewestBackupIsShownWithItsAge(t *testing.T) {
	t.Parallel()
	b := start(t)
	require.Contains(t, b.get("nodes").text(), "No backup has been made.")
	b.api(http.MethodPost, "/backups/cut", "{}", nil)
	made := time.Now().Add(-5 * time.Hour).Format(time.RFC3339)
	b.api(http.MethodPost, "/backups", fmt.Sprintf(`{"id":"b1","time":%q,"place":"/backup/metaq","bytes":2097152}`, made), nil)
	require.Regexp(t, `b1 5 ?h.* /backup/metaq 2(\.0+)? MiB`, b.get("nodes").text())
}
