package message

import (
	"bytes"
	"iter"
	"slices"
)

// Separators in a properties string, which is a sequence of entries: name, 0x01, value, 0x02. The last 0x02 may be missing. If a name
// occurs twice, the later entry wins, as in Java clients. Entries without a name, a value or a 0x01 are ignored.
const (
	propertyNameEnd  = 0x01
	propertyValueEnd = 0x02
)

// MaxProperties is the largest size of a properties string, in bytes: its length
// is a signed 16-bit number in a record.
const MaxProperties = 32767

// Names of well-known properties. Those marked "by the user" are set by the application that sends the message.
const (
	PropertyKeys                = "KEYS"                           // by the user: index keys, separated by a space
	PropertyTags                = "TAGS"                           // by the user: the tag
	PropertyWait                = "WAIT"                           // "false" = do not wait for flush and replication
	PropertyDelayLevel          = "DELAY"                          // delay level 1…18 as text
	PropertyRetryTopic          = "RETRY_TOPIC"                    // original topic of a retried message or dead letter
	PropertyRealTopic           = "REAL_TOPIC"                     // the destination topic, while the message waits in a system topic
	PropertyRealQueueID         = "REAL_QID"                       // the queue ID in that destination topic
	PropertyHalf                = "TRAN_MSG"                       // "true" = half message of a transaction
	PropertyProducerGroup       = "PGROUP"                         // the producer group that the broker asks for a transaction's outcome
	PropertyUniqueKey           = "UNIQ_KEY"                       // unique message id
	PropertyUniqueKeyExtension  = "EXTEND_UNIQ_INFO"               // extension of the unique id
	PropertyMinOffset           = "MIN_OFFSET"                     // the queue's minimum offset; added by the client after a pull
	PropertyMaxOffset           = "MAX_OFFSET"                     // the queue's maximum offset; added by the client after a pull
	PropertyOriginMessageID     = "ORIGIN_MESSAGE_ID"              // the ID under which a retried message was first stored
	PropertyReconsumeTime       = "RECONSUME_TIME"                 // the retry count, when the client itself sends the retry
	PropertyMaxReconsumeTimes   = "MAX_RECONSUME_TIMES"            // the retry limit, when the client itself sends the retry
	PropertyConsumeStartTime    = "CONSUME_START_TIME"             // when consumption began; used only inside the client
	PropertyRegion              = "MSG_REGION"                     // the broker's region; added to each message that is not in a batch
	PropertyTraceOn             = "TRACE_ON"                       // whether tracing is on; added to each message that is not in a batch
	PropertyCluster             = "CLUSTER"                        // the cluster's name, for routing replies; added by the broker
	PropertyInnerNum            = "INNER_NUM"                      // number of messages in a batch that is stored as one record
	PropertyInnerBase           = "INNER_BASE"                     // first queue offset of a batch that is stored as one record
	PropertyCheckImmunityTime   = "CHECK_IMMUNITY_TIME_IN_SECONDS" // by the user: seconds before the first transaction check
	PropertyPreparedQueueOffset = "TRAN_PREPARED_QUEUE_OFFSET"     // a half message's original offset in the half topic
	PropertyTransactionID       = "__transactionId__"              // the transaction's ID
	PropertyTransactionChecks   = "TRANSACTION_CHECK_TIMES"        // number of transaction checks so far
	PropertyInstanceID          = "INSTANCE_ID"
	PropertyCorrelationID       = "CORRELATION_ID"  // request-reply: matches a reply to its request
	PropertyReplyToClient       = "REPLY_TO_CLIENT" // request-reply: client id of the requester
	PropertyTTL                 = "TTL"             // request-reply: timeout in ms
	PropertyMessageType         = "MSG_TYPE"        // "reply" for replies
	PropertyArriveTime          = "ARRIVE_TIME"     // request-reply: when the reply reached the requester
	PropertyPushReplyTime       = "PUSH_REPLY_TIME" // request-reply: when the broker forwarded the reply
	PropertyPopReceipt          = "POP_CK"          // receipt handle of a popped message; the broker removes one set by a producer
	PropertyPopReceiptOffset    = "POP_CK_OFFSET"
	PropertyFirstPopTime        = "1ST_POP_TIME"       // when the message was first popped, in ms since 1970
	PropertyOriginGroup         = "ORIGIN_GROUP"       // the consumer group of a message that was moved to a pop retry topic
	PropertyShardingKey         = "__SHARDINGKEY"      // the order key: messages with the same key keep their order
	PropertyPriority            = "_SYS_MSG_PRIORITY_" // by the user: a priority from 0 up, which is used as the queue ID
	PropertyLiteTopic           = "__LITE_TOPIC"       // by the user: the lite topic, a light queue within the topic
	PropertyForwardQueueID      = "PROPERTY_FORWARD_QUEUE_ID"
	PropertyRedirect            = "REDIRECT"
	PropertyMultiDispatch       = "INNER_MULTI_DISPATCH"     // by the user: light queues, comma separated
	PropertyMultiQueueOffset    = "INNER_MULTI_QUEUE_OFFSET" // the message's offset in each of its light queues
	PropertyTraceContext        = "TRACE_CONTEXT"
	PropertyTimerDelaySec       = "TIMER_DELAY_SEC"  // by the user: delay in seconds; takes precedence over the next two
	PropertyTimerDelayMs        = "TIMER_DELAY_MS"   // by the user: delay in ms; takes precedence over the next
	PropertyTimerDeliverMs      = "TIMER_DELIVER_MS" // by the user: delivery time in ms since 1970
	PropertyTimerOutMs          = "TIMER_OUT_MS"     // computed delivery time of a delayed message
	PropertyTimerEnqueueMs      = "TIMER_ENQUEUE_MS"
	PropertyTimerDequeueMs      = "TIMER_DEQUEUE_MS"
	PropertyTimerRollTimes      = "TIMER_ROLL_TIMES"
	PropertyTimerDeleteKey      = "TIMER_DEL_UNIQKEY" // topic+uniqueKey of a message to be recalled
	PropertyTimerDelayLevel     = "TIMER_DELAY_LEVEL"
	PropertyBornHost            = "__BORNHOST"
	PropertyBornTimestamp       = "BORN_TIMESTAMP"
	PropertyDLQOriginTopic      = "DLQ_ORIGIN_TOPIC"
	PropertyDLQOriginMessageID  = "DLQ_ORIGIN_MESSAGE_ID"
	PropertyDLQReason           = "DLQ_REASON"       // MetaQ only: why the message became a dead letter
	PropertyDLQTime             = "DLQ_TIME"         // MetaQ only: when it became a dead letter, in ms since 1970
	PropertyDLQClient           = "DLQ_CLIENT"       // MetaQ only: ID and address of the last consumer, if known
	PropertyDLQAttempts         = "DLQ_ATTEMPTS"     // MetaQ only: number of failed attempts
	PropertyLastAttempt         = "LAST_ATTEMPT"     // MetaQ only: true if a failure makes the message a dead letter
	PropertyError               = "METAQ_ERROR"      // MetaQ only: the consumer's error from the last attempt
	PropertyErrorKind           = "METAQ_ERROR_KIND" // MetaQ only: the part of that error by which dead letters are grouped
	PropertyCRC32               = "__CRC32#"         // checksum of a record, always the last property
	PropertyTopicSysFlag        = "__RMQ.TRANSIENT.TOPIC_SYS_FLAG"
	PropertyGroupSysFlag        = "__RMQ.TRANSIENT.GROUP_SYS_FLAG"
)

// Property returns the value of the named property in a properties string. value aliases props, and is never empty if ok is true.
func Property(props []byte, name string) (value []byte, ok bool) {
	n := len(name)
	if n == 0 {
		return nil, false
	}
	for len(props) > n+1 {
		end := bytes.IndexByte(props, propertyValueEnd)
		entry := props
		if end >= 0 {
			entry, props = props[:end], props[end+1:]
		} else {
			props = nil
		}
		if len(entry) > n+1 && entry[n] == propertyNameEnd && string(entry[:n]) == name {
			value, ok = entry[n+1:], true
		}
	}
	return value, ok
}

// Properties iterates over the entries of a properties string in order. Names and values alias props.
func Properties(props []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for len(props) > 0 {
			entry := props
			if end := bytes.IndexByte(props, propertyValueEnd); end >= 0 {
				entry, props = props[:end], props[end+1:]
			} else {
				props = nil
			}
			sep := bytes.IndexByte(entry, propertyNameEnd)
			if sep <= 0 || sep == len(entry)-1 {
				continue
			}
			if !yield(entry[:sep], entry[sep+1:]) {
				return
			}
		}
	}
}

// AppendProperty appends an entry to dst, which must contain only a properties string. If the last entry lacks its closing 0x02, as some
// clients send it, that byte is added first. An entry with an empty value is not written, because readers would ignore it. Neither name nor
// value may contain 0x01 or 0x02; see [ValidProperty].
func AppendProperty(dst []byte, name, value string) []byte {
	return AppendPropertyAt(dst, 0, name, value)
}

// AppendPropertyAt is like [AppendProperty] for a properties string that begins at dst[start].
func AppendPropertyAt[V string | []byte](dst []byte, start int, name string, value V) []byte {
	if len(value) == 0 || name == "" {
		return dst
	}
	if len(dst) > start && dst[len(dst)-1] != propertyValueEnd {
		dst = append(dst, propertyValueEnd)
	}
	dst = append(dst, name...)
	dst = append(dst, propertyNameEnd)
	dst = append(dst, value...)
	return append(dst, propertyValueEnd)
}

// ValidProperty reports whether name and value can be stored as a property: both are non-empty and contain neither 0x01 nor 0x02.
func ValidProperty(name, value string) bool {
	return name != "" && value != "" && !hasSeparator(name) && !hasSeparator(value)
}

func hasSeparator(s string) bool {
	for i := range len(s) {
		if s[i] == propertyNameEnd || s[i] == propertyValueEnd {
			return true
		}
	}
	return false
}

// AppendWithout appends props to dst, omitting the entries with the given names.
func AppendWithout(dst, props []byte, names ...string) []byte {
	dst = slices.Grow(dst, len(props))
	keptFrom := 0 // start of the entries that are kept but not yet appended
	for at := 0; at < len(props); {
		next := len(props)
		if end := bytes.IndexByte(props[at:], propertyValueEnd); end >= 0 {
			next = at + end + 1
		}
		if hasAnyName(props[at:next], names) {
			dst = append(dst, props[keptFrom:at]...)
			keptFrom = next
		}
		at = next
	}
	return append(dst, props[keptFrom:]...)
}

// hasAnyName reports whether a property entry has one of the names.
func hasAnyName(entry []byte, names []string) bool {
	for _, name := range names {
		if len(entry) > len(name) && entry[len(name)] == propertyNameEnd && string(entry[:len(name)]) == name {
			return true
		}
	}
	return false
}
