package httpapi

import (
	"net/http"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// dropAbandoned refuses a change whose connection is closed, and says whether it did. A node that was frozen finds such requests in its socket
// buffers; meanwhile the client may have repeated them at another node, and made later changes that they would undo.
// Sends and acknowledgements count even if nobody waits for the answer.
func (a *API) dropAbandoned(w http.ResponseWriter, r *http.Request, rule routeRule) bool {
	if rule.repeatable || rule.survivesClient || !a.opts.Router.Clustered() || !remoting.PeerClosed(r.Context()) {
		return false
	}
	problem.Write(w, refusal.ErrAbandoned)
	return true
}
