package stomp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
)

// kind is the prefix of a destination.
type kind string

const (
	toQueue         kind = "/queue/"       // created on first use
	toExistingQueue kind = "/amq/queue/"   // never created
	toReplyQueue    kind = "/reply-queue/" // likewise, and its name has no escapes
	toTempQueue     kind = "/temp-queue/"  // only in reply-to
	toTopic         kind = "/topic/"
	toExchange      kind = "/exchange/"
)

var kinds = []kind{toTempQueue, toExchange, toTopic, toQueue, toExistingQueue, toReplyQueue}

const topicExchange = "amq.topic"

// destination is where a message is published. The key of the default exchange is the name of a queue.
type destination struct {
	kind          kind
	exchange, key string
}

func kindOf(text string) (kind, bool) {
	i := slices.IndexFunc(kinds, func(k kind) bool { return strings.HasPrefix(text, string(k)) })
	if i < 0 {
		return "", false
	}
	return kinds[i], true
}

func parseDestination(text string) (destination, error) {
	k, known := kindOf(text)
	if !known && strings.Contains(text, "/") {
		return destination{}, misspelt("Unknown destination", "'%.300s' is not a valid destination.\nValid destination types are: %v.", text, kinds)
	} else if !known {
		k = toQueue
	}
	rest := strings.TrimPrefix(text, string(k))
	d, isValid := destination{kind: k, key: rest}, rest != "" && rest[0] != '/'
	switch k {
	case toExchange:
		d.exchange, d.key, _ = strings.Cut(rest, "/")
	case toTopic:
		d.exchange = topicExchange
	}
	if k != toReplyQueue {
		isValid = isValid && !strings.Contains(d.key, "/")
		d.exchange, d.key = strings.ReplaceAll(d.exchange, "%2F", "/"), strings.ReplaceAll(d.key, "%2F", "/")
	}
	if !isValid || !isName(d.exchange) || !isName(d.key) {
		return d, misspelt("Invalid destination", "'%.300s' is not a valid destination: a name is one line of 1 to %d bytes, with %%2F for a slash",
			text, wire.MaxShortString)
	}
	return d, nil
}

// isName reports whether the clients of AMQP can use a name too.
func isName(name string) bool {
	return len(name) <= wire.MaxShortString && !strings.ContainsAny(name, "\r\n")
}

// destination reads that header of a SEND or a SUBSCRIBE.
func (r *request) destination() (destination, error) {
	text, ok := r.Get("destination")
	if !ok {
		return destination{}, misspelt("Missing destination", "%s must include a 'destination' header", r.Command)
	}
	d, err := parseDestination(text)
	if err == nil && d.kind == toTempQueue {
		err = misspelt("Invalid destination", "'%s' is not a valid destination for '%s', only for the header reply-to", text, r.Command)
	}
	return d, err
}

// formatDestination says where a message was published.
func formatDestination(exchange, key string) string {
	switch {
	case exchange == "":
		return string(toQueue) + escape(key)
	case exchange == topicExchange:
		return string(toTopic) + escape(key)
	case key == "":
		return string(toExchange) + escape(exchange)
	}
	return string(toExchange) + escape(exchange) + "/" + escape(key)
}

// escape escapes more than parseDestination resolves, as RabbitMQ does.
func escape(name string) string {
	b := make([]byte, 0, len(name))
	for _, c := range []byte(name) {
		if c == '/' || c == '%' || c < ' ' || c > 0x7f {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}
