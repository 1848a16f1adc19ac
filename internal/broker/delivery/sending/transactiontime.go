package sending

import (
	"time"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// AttributeMaxTransactionTime bounds the timeout of the Kafka transactions that may write to a topic. The value "off" forbids them.
const AttributeMaxTransactionTime = "transactions.max.time"

// MaxTransactionTime reads that attribute. The result is 0 if transactions are forbidden.
func MaxTransactionTime(attributes map[string]string) (time.Duration, error) {
	text, ok := attributes[AttributeMaxTransactionTime]
	if !ok {
		return entry.Forever, nil
	}
	if d, err := time.ParseDuration(text); text == "off" || err == nil && d >= 0 {
		return d, nil
	}
	return 0, refusal.New(refusal.InvalidParameter, "attribute %s is %.50q: it is a duration such as 1m, or off", AttributeMaxTransactionTime, text)
}
