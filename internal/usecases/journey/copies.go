package journey

import (
	"context"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// Copy is the message in another topic, to or from which a binding has copied it. It has a journey of its own.
type Copy struct {
	Topic   string     `json:"topic"`
	Binding string     `json:"binding,omitempty" doc:"That has made it; absent for the original."`
	Refused bool       `json:"refused,omitempty" doc:"It is a dead letter: the topic has refused it, or the binding was paused or stopped."`
	Time    time.Time  `json:"time"`
	Message manage.Ref `json:"message"`
}

// addCopies lists the messages with the journey's ID that bindings have made. If the asked message is such a copy, it also lists the original.
func (j *Journey) addCopies(ctx context.Context, b *browse.Service, c *broker.Caller, asked manage.Ref) {
	found, err := b.FindIDOrKey(ctx, c, j.ID)
	if err != nil { // the caller may see the journey without the right to search
		return
	}
	var originals []Copy
	for i := range found.Items {
		m := &found.Items[i]
		one := Copy{Topic: m.Topic, Binding: m.Properties[message.PropertyBinding], Time: m.Stored, Message: m.Ref}
		group, dead := strings.CutPrefix(m.Topic, message.DLQPrefix)
		if _, one.Refused = letters.BindingOf(group); dead && one.Refused {
			one.Topic = m.Properties[message.PropertyRetryTopic]
		}
		switch {
		case m.ID != j.ID || strings.HasPrefix(one.Topic, "%") || message.IsSystemTopic(one.Topic):
		case m.Ref == asked:
			j.Binding = one.Binding
		case one.Topic == j.Topic:
		case one.Binding == "":
			originals = append(originals, one)
		default:
			j.Copies = append(j.Copies, one)
		}
	}
	if j.Binding != "" {
		j.Copies = append(originals, j.Copies...)
	}
	j.Incomplete = j.Incomplete || len(j.Copies) > 0 && (len(found.Missing) > 0 || len(found.Items) == manage.DefaultLimit)
}
