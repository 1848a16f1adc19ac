package httpapi_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/doctest"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// TestTheDocumentedRequestsWork runs the shell blocks of the manual's page.
func TestTheDocumentedRequestsWork(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"bash", "curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	n, pages := alone(t), doctest.Pages(t)
	page := pages[slices.IndexFunc(pages, func(p doctest.Page) bool { return p.Path == "docs/reference/http.md" })]
	script := strings.ReplaceAll(strings.Join(page.Blocks("sh"), "\n"), "127.0.0.1:8080", n.Address)
	out, err := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", `curl() { command curl --noproxy '*' -fsS "$@"; };`+script).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "event: message")
	require.Zero(t, call[manage.Group](n, "GET /groups/billing", nil).Lag)
}
