package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// Limits of the bodies of requests, in bytes.
const (
	maxBody    = 256 << 10 // for a request without messages
	maxRules   = 2 << 20   // with access rules: four times what a user can have, for white space
	maxBulk    = 20 << 20  // for a request of an import
	firstBytes = 16 << 10  // must arrive before memory is reserved for a large body, so that merely announcing a body reserves nothing
)

// Estimates of the memory that a large request body needs until the request is answered.
const (
	bytesCopies = 3   // the body, the log's batch, and the frame to another node
	jsonCopies  = 6   // also huma's buffer, and the decoding for validation and for use
	valueBytes  = 128 // extra bytes for each JSON value
)

// Limits of large JSON, whose decoding takes far more memory than its text. Neither 1,000 messages nor 50,000 definitions need as much.
const (
	maxValues     = 1 << 20
	maxContainers = 1 << 16 // objects and arrays of a batch
	maxBulkItems  = 1 << 18 // in the lists of an import
)

// readTime is how long a client may take for a body that has waited for memory.
const readTime = 30 * time.Second

// messageSizeFactor is the key of the operation metadata that gives the body size limit as a multiple of max-message-bytes.
const messageSizeFactor = "messageRoom"

// bulkBody is the metadata key of the operations that accept up to maxBulk bytes from an administrator.
const bulkBody = "bulkBody"

// rulesBody is the key of the operations whose body may have maxRules bytes.
const rulesBody = "rulesBody"

// readBody reads the body of a request. A body above maxBody first waits for its memory.
func (a *API) readBody(w *budgetedWriter, r *http.Request, op *huma.Operation, c *broker.Caller) ([]byte, error) {
	if r.ContentLength == 0 {
		return nil, nil
	}
	limit, setting := a.bodyLimit(op, c)
	tooLarge := func() error { return errTooLarge("bytes", limit, setting) }
	if r.ContentLength > limit {
		return nil, tooLarge()
	}
	small := min(limit, maxBody)
	if r.ContentLength > maxBody {
		small = firstBytes
	}
	buffer := bytes.NewBuffer(make([]byte, 0, min(r.ContentLength, firstBytes)+bytes.MinRead))
	_, err := io.CopyN(buffer, r.Body, small+1)
	if err == nil && int64(buffer.Len()) <= limit {
		err = readLarge(w, r, op, buffer, limit)
	}
	switch {
	case int64(buffer.Len()) > limit:
		return nil, tooLarge()
	case errors.Is(err, memory.ErrExhausted):
		return nil, err
	case !errors.Is(err, io.EOF):
		return nil, problem.New(http.StatusBadRequest, "malformed-request", "read the request's body: "+err.Error(), "send it again")
	case buffer.Len() > maxBody && takesJSON(op):
		return admitValues(&w.memory, buffer.Bytes(), op)
	}
	return buffer.Bytes(), nil
}

// bodyLimit is the size of the largest body of an operation, with the setting that decides it.
func (a *API) bodyLimit(op *huma.Operation, c *broker.Caller) (limit int64, setting string) {
	limit = maxBody
	if times, ok := op.Metadata[messageSizeFactor].(int); ok {
		limit, setting = int64(times*a.conf.Load().MaxMessageBytes), "max-message-bytes"
	}
	if op.Metadata[rulesBody] != nil {
		limit = maxRules
	}
	if op.Metadata[bulkBody] != nil && a.opts.Manage.Permits(c, admission.Configure, admission.Cluster.Any()) {
		limit = maxBulk
	}
	if hasNoRights(c) {
		limit = MaxAnonymousBody
	}
	return limit, setting
}

func errTooLarge(unit string, limit int64, setting string) error {
	p := problem.New(http.StatusRequestEntityTooLarge, "too-large", fmt.Sprintf("the request's body has more than %d %s", limit, unit), "send less at a time")
	p.Limit, p.Setting = strconv.FormatInt(limit, 10), setting
	return p
}

// readLarge reserves memory for a large body, and reads until an error, the end of the body, or the first byte beyond the limit.
func readLarge(w *budgetedWriter, r *http.Request, op *huma.Operation, buffer *bytes.Buffer, limit int64) (err error) {
	size, copies := limit, int64(bytesCopies)
	if r.ContentLength > 0 {
		size = r.ContentLength
	}
	if takesJSON(op) {
		copies = jsonCopies
	}
	if !w.memory.TryTake(copies * size) {
		if err := w.memory.Take(r.Context(), copies*size); err != nil {
			return err
		}
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(readTime)) // the wait was not the client's fault
	}
	if r.ContentLength > 0 {
		buffer.Grow(int(size) - buffer.Len() + bytes.MinRead)
	}
	for err == nil && int64(buffer.Len()) <= limit {
		w.memory.Transfer(transferBytes)
		_, err = io.CopyN(buffer, r.Body, transferBytes)
	}
	w.memory.Transferred()
	w.memory.Give(copies * (size - int64(buffer.Len())))
	return err
}

// admitValues reserves memory for the values of a large JSON body before they are decoded. It returns the body converted to UTF-8, which
// counting the values requires.
func admitValues(reservation *memory.Reservation, body []byte, op *huma.Operation) ([]byte, error) {
	body, err := toUTF8(body)
	if err != nil {
		return nil, err
	}
	counts, isBulk := bounded.CountJSON(body), op.Metadata[bulkBody] != nil
	switch {
	case isBulk && counts.Items > maxBulkItems:
		return nil, errTooLarge("items in lists", maxBulkItems, "")
	case !isBulk && counts.Containers > maxContainers:
		return nil, errTooLarge("objects and arrays", maxContainers, "")
	case counts.Values > maxValues:
		return nil, errTooLarge("values", maxValues, "")
	}
	return body, reservation.Take(reservation, valueBytes*counts.Values)
}

func takesJSON(op *huma.Operation) bool {
	return op.RequestBody != nil && op.RequestBody.Content["application/json"] != nil
}

// withBinaryBody declares that the request body of an operation is raw bytes, not JSON.
func withBinaryBody(op *huma.Operation) {
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{bytesType: {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}
}
