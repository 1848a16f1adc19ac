package kafka

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/protocols/frontend"
	"github.com/metaqio/metaq/internal/protocols/kafka/batch"
)

const (
	// IdleTime is how long a connection may be idle: the default of Kafka's connections.max.idle.ms.
	IdleTime = 10 * time.Minute

	sizeBytes, headBytes = 4, 6 // a frame begins with its size and the key of its request

	maxProduceBytes = 100 << 20 // Kafka's socket.request.max.bytes
	maxRequestBytes = 8 << 20   // of any other request
	// decodedFactor is how much larger than its frame a request may become: an element of one byte can be a struct of a hundred.
	decodedFactor = 100
)

// connection is a client's connection. Its fields belong to the request that is being served.
type connection struct {
	*frontend.Conn
	server *Server

	signIn   signIn
	software string                           // as ApiVersions has named it
	failed   map[partitionKey]batch.Numbering // see produce.go

	backlog backlog // see readahead.go

	refusedReturn bool // see keepsOldPartitions
	anonymous     bool // it is among the server's anonymousClients
}

// measure returns the size of a frame and the memory that its request needs. It implements [frontend.Framing.Measure].
// It runs ahead of the request that is being served, so it measures a bare token of SASL like a request.
func (s *Server) measure(head []byte) (frontend.FrameSize, error) {
	size, key := int64(binary.BigEndian.Uint32(head)), kmsg.Key(binary.BigEndian.Uint16(head[sizeBytes:]))
	limit, need := int64(maxRequestBytes), decodedFactor*size
	if key == kmsg.Produce {
		limit, need = max(maxProduceBytes, 2*int64(s.catalog.Config().MaxMessageBytes)), size
	}
	if size > limit {
		return frontend.FrameSize{}, fmt.Errorf("a request of the kind %s has %d bytes, the limit is %d", key.Name(), size, limit)
	}
	return frontend.FrameSize{Bytes: sizeBytes + int(size), Memory: need, Pooled: key == kmsg.Produce}, nil
}

// answer serves one request. It returns for how long the connection has to pause, so that a client gains nothing by ignoring the throttle time.
func (c *connection) answer(f *frontend.Frame) (pause time.Duration, err error) {
	call := c.newCall(f)
	out, err := call.serve()
	f.ReleaseBuffer()
	var ahead panics.Group
	defer ahead.Wait()
	if call.readAhead != nil {
		ahead.Go(call.readAhead)
	}
	if len(out) > 0 {
		err = cmp.Or(err, c.WriteFrame(f.Memory, out...))
	}
	call.buffers.Release()
	f.Memory.Give(f.Memory.Bytes())
	return call.throttle, err
}
