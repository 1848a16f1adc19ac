package sending

import (
	"fmt"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/filter"
	"github.com/metaqio/metaq/message"
)

// AttributeTagPolicy is the attribute of a topic that decides on messages with an ambiguous tag; see [filter.Ambiguous].
const AttributeTagPolicy = "tag.policy"

// The values of AttributeTagPolicy.
const (
	TagsLenient = "lenient" // they are stored and counted; the default
	TagsStrict  = "strict"  // they are refused
)

// The log warns of up to tagWarnings unselectable tags at once, and then of one in each interval.
const (
	tagWarnings        = 20
	tagWarningInterval = time.Minute
	maxLoggedTag       = 128 // bytes
)

// checkTag refuses an ambiguous tag in a strict topic. A message that was accepted before is never refused, so that its retries go on.
func checkTag(r *Request, d *destination, tag []byte) error {
	if !d.rules.strictTags || !filter.Ambiguous(tag) || r.isCopy(d) {
		return nil
	}
	return &refusal.Error{
		Reason: refusal.MessageIllegal, Detail: refusal.AmbiguousTag,
		Text: fmt.Sprintf("topic %s refuses the tag %.100q (%s=%s): a message has one tag, which is not * and has no blank, control character or ||; "+
			"change the tag, or allow it with `metaq topic update %[1]s --attribute %[3]s=%[5]s`", d.topic.Name, tag, AttributeTagPolicy, TagsStrict, TagsLenient),
	}
}

// countAmbiguous counts an accepted message with an ambiguous tag for its topic.
func (p *Pass) countAmbiguous(r *Request, d *destination, tag []byte) {
	if r.internal || r.Reconsumed > 0 || d.trial { // a copy was counted when its original was sent
		return
	}
	if d.exampleTag == "" {
		d.exampleTag = strings.ToValidUTF8(string(tag[:min(len(tag), maxLoggedTag)]), "\ufffd") // calls between nodes carry only UTF-8
	}
	p.meters.Warn(d.queues, sample.SendWarnings{AmbiguousTags: 1, ExampleTag: d.exampleTag})
	if !filter.Nameable(tag) {
		p.warnUnselectable(r, d, tag)
	}
}

// countAmbiguousMembers calls countAmbiguous for each member of an accepted batch.
func (p *Pass) countAmbiguousMembers(r *Request, d *destination) {
	members := message.NewBatchReader(r.Body)
	for _, _, props, ok := members.Next(); ok; _, _, props, ok = members.Next() {
		if info := scan(props); filter.Ambiguous(info.tag(props)) {
			p.countAmbiguous(r, d, info.tag(props))
		}
	}
}

// warnUnselectable reports a message whose tag no tag expression can select. Its producer most likely took "A||B" for two tags.
func (p *Pass) warnUnselectable(r *Request, d *destination, tag []byte) {
	p.meters.Stats.UnnameableTags.Add(1)
	if d.warned || !p.tagWarnings.Allow() {
		return
	}
	d.warned = true
	p.store.Log.Warn("no tag expression can select this tag, so only subscriptions to * or by SQL92 get the message; a message has one tag, without || and without blanks around it",
		"topic", d.topic.Name, "tag", string(tag[:min(len(tag), maxLoggedTag)]), "client", r.BornHost.String())
}
