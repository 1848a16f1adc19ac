package sending

import "time"

// The log tells of so many unnameable tags at once, and then of one in each interval.
const (
	tagWarnings        = 20
	tagWarningInterval = time.Minute
	maxLoggedTag       = 128 // bytes
)

// noteUnnameable reports a message whose tag no tag expression can select. Its producer most likely took "A||B" for two tags.
func (p *Pass) noteUnnameable(r *Request, d *destination, tag []byte) {
	if r.internal || r.Reconsumed > 0 { // it was counted when it was sent
		return
	}
	p.meters.Stats.UnnameableTags.Add(1)
	if d.warned || !p.tagWarnings.Allow() {
		return
	}
	d.warned = true
	p.store.Log.Warn("no tag expression can select this tag, so only subscriptions to * or by SQL92 get the message; a message has one tag, without || and without blanks around it",
		"topic", d.topic.Name, "tag", string(tag[:min(len(tag), maxLoggedTag)]), "client", r.BornHost.String())
}
