package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/protocols/problem"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// messageActions are the routes below a topic that producers and consumers call, and that count even if nobody waits for the answer.
var messageActions = []string{"messages", "batch", "recall", "ack", "extend"}

// dropAbandoned refuses a change whose connection is closed, and says whether it did. A node that was frozen finds such requests in its socket
// buffers; meanwhile the client may have repeated them at another node, and made later changes that they would undo.
func (a *API) dropAbandoned(w http.ResponseWriter, r *http.Request) bool {
	if r.Method == http.MethodGet || r.Method == http.MethodHead || !a.opts.Manage.Clustered() {
		return false
	}
	if rest, ok := strings.CutPrefix(r.URL.EscapedPath(), Prefix+"/topics/"); ok && r.Method == http.MethodPost {
		if _, action, _ := strings.Cut(rest, "/"); slices.Contains(messageActions, action) {
			return false
		}
	}
	if !remoting.PeerClosed(r.Context()) {
		return false
	}
	problem.Write(w, refusal.ErrAbandoned)
	return true
}
