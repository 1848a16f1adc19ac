package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/protocols/problem"
)

// Limits of the bodies of requests, in bytes.
const (
	maxBody     = 256 << 10 // unless it has messages
	maxBulk     = 20 << 20  // of an import
	trustedBulk = 3 << 20   // of an import, before it has arrived
	maxReading  = 256 << 20 // of all that are larger, together
)

// messageRoom is the key in an operation's metadata that says how many times max-message-bytes its body may have.
const messageRoom = "messageRoom"

// bulkBody is the key of the operations to which an administrator may send maxBulk bytes.
const bulkBody = "bulkBody"

// readBody reads the body of a request. held was added to a.reading, also after an error.
func (a *API) readBody(r *http.Request, op *huma.Operation, c *broker.Caller) (body []byte, held int64, err error) {
	limit, setting := int64(maxBody), ""
	if times, ok := op.Metadata[messageRoom].(int); ok {
		limit, setting = int64(times*a.conf.Load().MaxMessageBytes), "max-message-bytes"
	}
	// Memory is taken as bytes arrive, so that announcing a large body takes nothing from others. Only an administrator's import is trusted.
	atOnce := int64(16 << 10)
	if op.Metadata[bulkBody] != nil && a.opts.Manage.Permits(c, admission.Configure, admission.Cluster.Any()) {
		limit, atOnce = maxBulk, trustedBulk
	}
	step := int64(maxBody)
	if hasNoRights(c) {
		limit, step = MaxAnonymousBody, MaxAnonymousBody+1
	}
	if r.ContentLength == 0 {
		return nil, 0, nil
	}
	buffer := bytes.NewBuffer(make([]byte, 0, min(r.ContentLength, atOnce)+bytes.MinRead))
	for {
		if max(r.ContentLength, int64(buffer.Len())) > limit {
			p := problem.New(http.StatusRequestEntityTooLarge, "too-large", fmt.Sprintf("the request's body has more than %d bytes", limit), "send less at a time")
			p.Limit, p.Setting = strconv.FormatInt(limit, 10), setting
			return nil, held, p
		}
		if errors.Is(err, io.EOF) {
			return buffer.Bytes(), held, nil
		}
		if err != nil {
			return nil, held, problem.New(http.StatusBadRequest, "malformed-request", "read the request's body: "+err.Error(), "send it again")
		}
		if buffer.Len() > 0 {
			if held += maxBody; a.reading.Add(maxBody) > maxReading {
				return nil, held, refusal.New(refusal.Busy, "too many large requests are under way, the limit is %d bytes", maxReading)
			}
		}
		_, err = io.CopyN(buffer, r.Body, step)
	}
}

// ofBytes says that the body of an operation is not JSON.
func ofBytes(op *huma.Operation) {
	op.RequestBody = &huma.RequestBody{Content: map[string]*huma.MediaType{bytesType: {Schema: &huma.Schema{Type: "string", Format: "binary"}}}}
}
