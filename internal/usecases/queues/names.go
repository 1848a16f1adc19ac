package queues

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/message"
)

// DefaultHost is the virtual host whose names have no prefix.
const DefaultHost = "/"

// ReservedPrefix begins the names that the server gives to queues and exchanges.
const ReservedPrefix = "amq."

// An escape is % and two hexadecimal digits, so these cannot be part of an escaped name. Part of the on-disk format.
const (
	hostSeparator = "%%"
	hashSeparator = "%-"
	guardPrefix   = "q%_" // before a name that would begin with an escape
)

// TopicOf returns the stored name of a queue's topic and group.
func TopicOf(host, queue string) string { return storedName(host, queue, message.MaxGroup) }

// StoredExchange returns the name of an exchange in the graph, which keeps dots.
func StoredExchange(host, exchange string) string {
	return strings.ReplaceAll(storedName(host, exchange, routing.MaxExchangeNameBytes), "|", ".")
}

func storedName(host, name string, limit int) string {
	stored := names.KafkaGroup(name)
	if host != DefaultHost {
		stored = names.KafkaGroup(host) + hostSeparator + stored
	}
	if strings.HasPrefix(stored, "%") { // the server's own topics begin so
		stored = guardPrefix + stored
	}
	if len(stored) <= limit {
		return stored
	}
	sum := sha256.Sum256([]byte(stored))
	suffix := fmt.Sprintf("%s%x", hashSeparator, sum[:16])
	return stored[:limit-len(suffix)] + suffix
}
