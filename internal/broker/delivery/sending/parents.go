package sending

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/message"
)

// A message that names a lite topic of another topic belongs to that parent too, so the parent's guards apply as they do to a send to it.

// admitLights checks the right to the light queues that a message for d names. For a lite topic it applies the guards of the parent.
func (p *Pass) admitLights(r *Request, d *destination, names, body []byte) error {
	if p.sender == nil || r.lean { // a lean request is encoded for the second time
		return nil
	}
	first := len(p.parents)
	for name := range bytes.SplitSeq(names, []byte{message.LightSeparator}) {
		parent := admission.OwnerTopic(name)
		known := func(part admission.Part) bool { return bytes.Equal(part.Topic, parent) }
		var err error
		switch {
		case len(parent) == len(name):
			err = p.tx.Admit(p.sender, admission.Send, admission.Resource{Kind: admission.Topic, Name: name})
		case !bytes.Equal(parent, d.name) && !slices.ContainsFunc(p.parents[first:], known):
			err = p.admitParent(r, admission.Part{Topic: parent, Body: body})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// admitParent applies the checks of one parent topic, and records the part to charge to its rate limits. The request cannot be delayed any
// more.
func (p *Pass) admitParent(r *Request, part admission.Part) error {
	load := admission.Load{Part: part, NoWait: true}
	if err := admission.CheckSender(&p.tx.Admission, p.sender, &load); err != nil {
		return err
	}
	if err := p.tx.Admit(nil, admission.Use, admission.Resource{Kind: admission.Topic, Name: part.Topic}); err != nil {
		return err
	}
	if t := p.store.TopicOf(part.Topic); t != nil {
		if err := cmp.Or(checkWritable(&t.Topic), p.checkWriteBlock(r, t.Name), checkSize(t.Name, limitconfig.SizeOf(t.Attributes), part.Body)); err != nil {
			return err
		}
	}
	if _, err := p.tx.Limits().Delay("", load); err != nil { // the user's limit has counted the message
		return err
	}
	p.parents = append(p.parents, part)
	return nil
}

// settleParents ends a request that has named parents: it charges them, unless the request has failed.
func (p *Pass) settleParents(r *Request, failure error) {
	if failure != nil {
		p.parents = nil
	} else if !r.Atomic {
		p.ChargeParents()
	}
}

// ChargeParents charges the rate limits of the other topics whose lite topics the messages since the last call have named.
func (p *Pass) ChargeParents() {
	if len(p.parents) > 0 {
		p.tx.Limits().Charge("", admission.Load{Part: p.parents[0], More: p.parents[1:]})
	}
	p.parents = nil
}
