package namespace

import (
	"strings"

	"github.com/metaqio/metaq/message"
)

// Name is a namespace. The empty one leaves all names as they are.
type Name string

// Wrap gives a topic or group the name that the servers know. A name that is such already stays.
func (ns Name) Wrap(name string) string {
	if ns == "" || message.IsSystemTopic(name) || message.IsSystemGroup(name) || message.SendForbidden(name) {
		return name
	}
	prefix, rest := splitPrefix(name)
	if strings.HasPrefix(rest, string(ns)+"%") {
		return name
	}
	return prefix + string(ns) + "%" + rest
}

// Unwrap is the reverse of Wrap.
func (ns Name) Unwrap(name string) string {
	if ns == "" {
		return name
	}
	prefix, rest := splitPrefix(name)
	return prefix + strings.TrimPrefix(rest, string(ns)+"%")
}

// splitPrefix takes the mark of a retry or dead-letter topic off its name.
func splitPrefix(name string) (prefix, rest string) {
	for _, p := range [...]string{message.RetryPrefix, message.DLQPrefix} {
		if strings.HasPrefix(name, p) {
			return p, name[len(p):]
		}
	}
	return "", name
}

// Has tells whether a name of the servers can be reached from the namespace: it is in it, or belongs to the servers themselves.
func (ns Name) Has(name string) bool { return ns.Wrap(name) == name }

// Of is the namespace that a name of the servers is in.
func Of(name string) Name {
	_, rest := splitPrefix(name)
	return Name(rest[:max(strings.IndexByte(rest, '%'), 0)])
}
