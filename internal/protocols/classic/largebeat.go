package classic

import (
	"bytes"

	"github.com/metaqio/metaq/internal/protocols/classic/auth"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// largeBeatBytes is the size above which parsing a heartbeat would delay the other connections of its event loop by more than a millisecond.
// Where authentication is required, an anonymous client cannot send a larger one.
const largeBeatBytes = auth.MaxAnonymousBody

// parsedBeat is a large heartbeat that is parsed outside the event loop.
type parsedBeat struct {
	body []byte
	done bool
	data *protocol.HeartbeatData
	err  error
}

// serveLargeBeat blocks a session while a goroutine parses its heartbeat, and serves the request when the session presents it again. The
// session's later requests wait, so their order is kept.
func (w *worker) serveLargeBeat(s *remoting.Session, c *protocol.Command) {
	beat := w.largeBeats[s]
	if beat != nil && beat.done {
		defer delete(w.largeBeats, s)
		w.serve(s, c)
		return
	}
	s.Block()
	if beat != nil {
		return
	}
	if w.largeBeats == nil {
		w.largeBeats = map[*remoting.Session]*parsedBeat{}
	}
	beat = &parsedBeat{body: bytes.Clone(c.Body)}
	w.largeBeats[s] = beat
	w.d.parsers.Go(func() {
		w.d.parsing <- struct{}{}
		defer func() { <-w.d.parsing }()
		data, err := protocol.ParseHeartbeat(beat.body)
		s.Run(func() {
			beat.done, beat.data, beat.err = true, data, err
			s.Release()
		})
	})
}

func isLargeBeat(c *protocol.Command) bool {
	return c.Code == protocol.ReqHeartBeat && len(c.Body) > largeBeatBytes
}

// ParseHeartbeat parses the body of a heartbeat, unless it is the one that serveLargeBeat is serving.
func (w *worker) ParseHeartbeat(s *remoting.Session, body []byte) (*protocol.HeartbeatData, error) {
	if beat := w.largeBeats[s]; beat != nil && beat.done && bytes.Equal(beat.body, body) {
		return beat.data, beat.err
	}
	return protocol.ParseHeartbeat(body)
}
