package grpcapi

import (
	"cmp"
	"strings"
	"unicode/utf8"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/message"
)

// fullName joins namespace and name as classic clients do, so that both kinds of client meet in a namespace.
func (c *client) fullName(r *v2.Resource) string {
	namespace, name := cmp.Or(r.GetResourceNamespace(), c.namespace), r.GetName()
	if namespace == "" || name == "" {
		return name
	}
	prefix := ""
	if message.IsDLQTopic(name) || message.IsRetryTopic(name) {
		prefix = name[:strings.IndexByte(name[1:], '%')+2]
	}
	return prefix + namespace + "%" + strings.TrimPrefix(name[len(prefix):], namespace+"%")
}

// resource returns a stored topic under the name that the client uses.
func (c *client) resource(topic string) *v2.Resource {
	if name, ok := strings.CutPrefix(topic, c.namespace+"%"); ok && c.namespace != "" {
		return &v2.Resource{ResourceNamespace: c.namespace, Name: name}
	}
	return &v2.Resource{Name: topic}
}

func (c *client) topic(r *v2.Resource) (string, error) {
	name := c.fullName(r)
	if err := message.ValidTopic(name); err != nil {
		return "", refuse(v2.Code_ILLEGAL_TOPIC, "%v", err)
	}
	if message.IsSystemTopic(name) {
		return "", refuse(v2.Code_ILLEGAL_TOPIC, "%s is a system topic: use another name", name)
	}
	return name, nil
}

func (c *client) group(r *v2.Resource) (string, error) {
	name := c.fullName(r)
	if err := message.ValidGroup(name); err != nil {
		return "", refuse(v2.Code_ILLEGAL_CONSUMER_GROUP, "%v", err)
	}
	if message.IsSystemGroup(name) {
		return "", refuse(v2.Code_ILLEGAL_CONSUMER_GROUP, "%s is a system group: use another name", name)
	}
	return name, nil
}

// subscription is a consumer group with a topic.
type subscription struct{ group, topic string }

func (c *client) subscription(group, topic *v2.Resource) (s subscription, err error) {
	if s.topic, err = c.topic(topic); err == nil {
		s.group, err = c.group(group)
	}
	return s, err
}

// validText replaces bytes that are not UTF-8. Protobuf refuses a whole message for one of them.
func validText[T string | []byte](text T) string {
	s := string(text)
	if utf8.ValidString(s) {
		return s
	}
	return strings.ToValidUTF8(s, string(utf8.RuneError))
}

// Languages, as the classic protocol spells them.
const (
	languageGo    = "GO"
	languageNode  = "NODE_JS"
	languageRust  = "RUST"
	languageOther = "OTHER"
)

func languageOfHeader(value string) string {
	switch value {
	case "JAVA", "CPP", "DOTNET", "PHP", "PYTHON", "RUBY", languageGo, languageNode, languageRust:
		return value
	case "HTTP": // what the Node.js client sends
		return languageNode
	}
	return languageOther
}
