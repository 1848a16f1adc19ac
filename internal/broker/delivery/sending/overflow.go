package sending

import (
	"bytes"
	"slices"

	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/message"
)

// OverflowFormat is the data format of a record with properties in front of its body. An older release would deliver those as part of the body.
const OverflowFormat = 19

// EncodedPrefix begins the name of a property whose content is not plain text, such as a binary header. Part of the on-disk format.
const EncodedPrefix = "METAQ_HEADER_"

// nearLimit is the size in bytes from which properties may not fit beside those that the broker adds.
const nearLimit = message.MaxProperties - 8<<10

// AllowLargeProperties says that the sender's protocol has properties of any size. Call it once the request has its messages.
func (r *Request) AllowLargeProperties() {
	r.LargeProperties = len(r.Properties) > nearLimit
	if r.Batch && len(r.Body) > message.MaxProperties {
		r.LargeProperties = r.anyProperties(func(props []byte) bool { return len(props) > message.MaxProperties })
	}
}

// anyProperties reports whether the properties of the request, or of one of its members, match.
func (r *Request) anyProperties(matches func(props []byte) bool) bool {
	if r.Batch {
		members := message.NewBatchReader(r.Body)
		for _, _, props, ok := members.Next(); ok; _, _, props, ok = members.Next() {
			if matches(props) {
				return true
			}
		}
	}
	return matches(r.Properties)
}

// pinned reports whether the broker or a client acts on a property, so that it has to stay in the record's own field.
func pinned(name []byte) bool {
	switch string(name) {
	case PropertyStartDeliverTime, message.PropertyLastAttempt, clients.PropertyMember:
		return true
	}
	return Reserved(name) || slices.Contains(informative, string(name)) || bytes.HasPrefix(name, []byte("METAQ_")) && !bytes.HasPrefix(name, []byte(EncodedPrefix))
}

// split returns the stored form of a message whose properties do not fit. ErrCold: the data format has to be raised.
func (p *Pass) split(r *Request, body, props []byte) (storedBody, storedProps []byte, err error) {
	if p.cannotVouch(r) { // no later scan sees what goes into the body
		props = unvouched(r, props)
	}
	storedBody, storedProps = overflow.Split(body, props, pinned)
	switch limit := p.tx.Config.MaxMessageBytes; {
	case len(storedProps) > message.MaxProperties:
		err = refusal.New(refusal.MessageIllegal, "tag, keys and system properties have %d bytes, the limit is %d; only the other properties may be larger",
			len(storedProps), message.MaxProperties)
	case len(storedBody) > limit:
		err = refusal.New(refusal.MessageIllegal, "the body and the large properties have %d bytes, the limit is %d (max-message-bytes)", len(storedBody), limit)
	case !p.store.HasFormat(OverflowFormat):
		err = store.ErrCold
	}
	return storedBody, storedProps, err
}

// splitOne returns a copy of a single request in the stored form.
func (p *Pass) splitOne(r *Request) (_ *Request, err error) {
	own := *r
	own.LargeProperties, own.lean, own.keyless = false, false, false
	own.Body, own.Properties, err = p.split(r, r.Body, r.Properties)
	return &own, err
}

// storedMember returns the stored form of a large member of a batch.
func (p *Pass) storedMember(r *Request, body, props []byte) (storedBody, storedProps []byte, err error) {
	switch {
	case len(props) > message.MaxProperties && r.LargeProperties:
		return p.split(r, body, props)
	case overflow.Has(body, props) && !r.internal:
		return nil, nil, errForgedOverflow
	}
	return body, props, nil
}

// errForgedOverflow keeps a producer from hiding system properties in a body.
var errForgedOverflow = refusal.New(refusal.MessageIllegal, "the property %s and the start of the body are the server's own form of large properties: "+
	"remove the property", overflow.Property)
