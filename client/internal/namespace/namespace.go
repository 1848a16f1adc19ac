package namespace

import (
	"strings"

	"github.com/metaqio/metaq/message"
)

// Name is a namespace. The empty one leaves all names as they are.
type Name string

// Wrap adds the namespace to a topic or group name, unless the name already has it.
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

// splitPrefix splits the retry or dead-letter prefix off a topic name.
func splitPrefix(name string) (prefix, rest string) {
	for _, p := range [...]string{message.RetryPrefix, message.DLQPrefix} {
		if strings.HasPrefix(name, p) {
			return p, name[len(p):]
		}
	}
	return "", name
}

// Has reports whether a name of the servers can be reached from the namespace: it is in it, or belongs to the servers themselves.
func (ns Name) Has(name string) bool { return ns.Wrap(name) == name }

// Of returns the namespace of a server-side name.
func Of(name string) Name {
	_, rest := splitPrefix(name)
	return Name(rest[:max(strings.IndexByte(rest, '%'), 0)])
}
