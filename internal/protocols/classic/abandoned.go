package classic

import (
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// abandoned says whether a request must be dropped because its client no longer waits for the answer. A node that was frozen finds such requests in
// its socket buffers; meanwhile the client may have repeated them at another node, and made later changes that they would undo.
func abandoned(s *remoting.Session, code int32, oneWay bool) bool {
	return !oneWay && needsClient(code) && s.PeerClosed()
}

// needsClient says whether requests of a code are served only while their connection is open: administrative changes, and changes of memberships and
// locks that outlast a connection. Sends, commits and acknowledgements are often a client's last requests, and always count.
func needsClient(code int32) bool {
	switch {
	case brings(code), changes(code):
		return false
	case code == protocol.ReqUnregisterClient, code == protocol.ReqLockBatchMq, code == protocol.ReqUnlockBatchMq:
		return true
	}
	return !slices.Contains(clientCodes, code) && !repeatable(code)
}
