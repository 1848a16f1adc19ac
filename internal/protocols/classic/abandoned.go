package classic

import (
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// abandoned says whether a request must be dropped because its client no longer waits for the answer. A node that was frozen finds such requests in
// its socket buffers; meanwhile the client may have repeated them at another node, and made later changes that they would undo.
func abandoned(s *remoting.Session, code int32, oneWay bool) bool {
	return !oneWay && hasFlag(code, needsClient) && s.PeerClosed()
}
