package message

import (
	"bytes"
	"iter"
	"slices"
)

// Separators in the encoded properties of a message. Each entry is: name, 0x01, value, 0x02. The last 0x02 may be missing. If a name occurs
// twice, the later entry wins, as in Java clients. Entries without a name, a value or a 0x01 are ignored.
const (
	propertyNameEnd  = 0x01
	propertyValueEnd = 0x02
)

// MaxProperties is the maximum size in bytes of a message's encoded properties. A record stores that size as a signed 16-bit integer.
const MaxProperties = 32767

// Names of well-known message properties. Those marked "set by the sender" come from the application that sends the message.
const (
	PropertyKeys                = "KEYS"                           // set by the sender: lookup keys, separated by spaces
	PropertyTags                = "TAGS"                           // set by the sender: the tag by which consumers filter
	PropertyWait                = "WAIT"                           // if "false", the broker responds before flush and replication
	PropertyDelayLevel          = "DELAY"                          // delay level: the number (1…18) of a predefined delay
	PropertyRetryTopic          = "RETRY_TOPIC"                    // original topic of a retried message or dead letter
	PropertyRealTopic           = "REAL_TOPIC"                     // the destination topic, while the message waits in a system topic
	PropertyRealQueueID         = "REAL_QID"                       // the destination queue ID, while the message waits in a system topic
	PropertyHalf                = "TRAN_MSG"                       // "true" for a transactional message before its commit
	PropertyProducerGroup       = "PGROUP"                         // the producer group that the broker asks for a transaction's outcome
	PropertyUniqueKey           = "UNIQ_KEY"                       // the message ID that the producer generates
	PropertyUniqueKeyExtension  = "EXTEND_UNIQ_INFO"               // reserved by RocketMQ; MetaQ does not interpret the value
	PropertyMinOffset           = "MIN_OFFSET"                     // the queue's minimum offset; added by the client after a pull
	PropertyMaxOffset           = "MAX_OFFSET"                     // the queue's maximum offset; added by the client after a pull
	PropertyOriginMessageID     = "ORIGIN_MESSAGE_ID"              // the ID under which a retried message was first stored
	PropertyReconsumeTime       = "RECONSUME_TIME"                 // the retry count, when the client itself sends the retry
	PropertyMaxReconsumeTimes   = "MAX_RECONSUME_TIMES"            // the retry limit, when the client itself sends the retry
	PropertyConsumeStartTime    = "CONSUME_START_TIME"             // when consumption began; used only inside the client
	PropertyRegion              = "MSG_REGION"                     // the broker's region; added to each message that is not in a batch
	PropertyTraceOn             = "TRACE_ON"                       // whether tracing is on; added to each message that is not in a batch
	PropertyCluster             = "CLUSTER"                        // the cluster's name, for routing replies; added by the broker
	PropertyCheckImmunityTime   = "CHECK_IMMUNITY_TIME_IN_SECONDS" // set by the sender: seconds until the broker asks whether to commit
	PropertyPreparedQueueOffset = "TRAN_PREPARED_QUEUE_OFFSET"     // offset at which an uncommitted message was first stored in TopicHalf
	PropertyTransactionID       = "__transactionId__"              // the transaction's ID
	PropertyTransactionChecks   = "TRANSACTION_CHECK_TIMES"        // how often the broker has asked for the transaction's outcome
	PropertyInstanceID          = "INSTANCE_ID"                    // a namespace that the client names; MetaQ does not interpret the value
	PropertyCorrelationID       = "CORRELATION_ID"                 // request-reply: matches a reply to its request
	PropertyReplyToClient       = "REPLY_TO_CLIENT"                // request-reply: client id of the requester
	PropertyTTL                 = "TTL"                            // request-reply: timeout in ms
	PropertyMessageType         = "MSG_TYPE"                       // request-reply: "reply" if the message is a reply
	PropertyArriveTime          = "ARRIVE_TIME"                    // request-reply: when the reply reached the requester
	PropertyPushReplyTime       = "PUSH_REPLY_TIME"                // request-reply: when the broker forwarded the reply
	PropertyPopReceipt          = "POP_CK"                         // handle for acknowledging a popped message; removed if a producer sets it
	PropertyPopReceiptOffset    = "POP_CK_OFFSET"                  // reserved by RocketMQ; MetaQ does not interpret the value
	PropertyFirstPopTime        = "1ST_POP_TIME"                   // time of the first delivery in pop mode, in ms since 1970
	PropertyOriginGroup         = "ORIGIN_GROUP"                   // the group that is to consume a retried message, in pop mode
	PropertyShardingKey         = "__SHARDINGKEY"                  // the order key: messages with the same key keep their order
	PropertyPriority            = "_SYS_MSG_PRIORITY_"             // set by the sender: a priority from 0 up, which is used as the queue ID
	PropertyLiteTopic           = "__LITE_TOPIC"                   // set by the sender: name of a sub-topic that has its own queue
	PropertyForwardQueueID      = "PROPERTY_FORWARD_QUEUE_ID"      // reserved by RocketMQ; MetaQ does not interpret the value
	PropertyRedirect            = "REDIRECT"                       // reserved by RocketMQ; MetaQ does not interpret the value
	PropertyMultiDispatch       = "INNER_MULTI_DISPATCH"           // set by the sender: LMQ queues that also get the message, comma-separated
	PropertyMultiQueueOffset    = "INNER_MULTI_QUEUE_OFFSET"       // the message's offset in each queue of PropertyMultiDispatch
	PropertyTraceContext        = "TRACE_CONTEXT"                  // the trace context that a gRPC producer has sent
	PropertyTimerDelaySec       = "TIMER_DELAY_SEC"                // set by the sender: delay in seconds; overrides the two timer properties in ms
	PropertyTimerDelayMs        = "TIMER_DELAY_MS"                 // set by the sender: delay in ms; overrides PropertyTimerDeliverMs
	PropertyTimerDeliverMs      = "TIMER_DELIVER_MS"               // set by the sender: delivery time in ms since 1970
	PropertyTimerOutMs          = "TIMER_OUT_MS"                   // delivery time of a delayed message, as computed by the broker
	PropertyTimerEnqueueMs      = "TIMER_ENQUEUE_MS"               // when the broker began to delay the message, in ms since 1970
	PropertyTimerDequeueMs      = "TIMER_DEQUEUE_MS"               // when the broker ended the message's delay, in ms since 1970
	PropertyTimerRollTimes      = "TIMER_ROLL_TIMES"               // how often RocketMQ re-queued a delay too long for its timer wheel
	PropertyTimerDeleteKey      = "TIMER_DEL_UNIQKEY"              // in RocketMQ's recall marker: topic and ID of the delayed message to cancel
	PropertyTimerDelayLevel     = "TIMER_DELAY_LEVEL"              // reserved by RocketMQ; MetaQ does not interpret the value
	PropertyBornHost            = "__BORNHOST"                     // the host name that a gRPC producer has reported
	PropertyBornTimestamp       = "BORN_TIMESTAMP"                 // the creation time that a gRPC producer has reported, in ms since 1970
	PropertyDLQOriginTopic      = "DLQ_ORIGIN_TOPIC"               // a dead letter's original topic, as a gRPC producer has reported it
	PropertyDLQOriginMessageID  = "DLQ_ORIGIN_MESSAGE_ID"          // a dead letter's original message ID, as a gRPC producer has reported it
	PropertyDLQReason           = "DLQ_REASON"                     // MetaQ only: why the message became a dead letter
	PropertyDLQTime             = "DLQ_TIME"                       // MetaQ only: when the message became a dead letter, in ms since 1970
	PropertyDLQClient           = "DLQ_CLIENT"                     // MetaQ only: ID and address of a dead letter's last consumer, if known
	PropertyDLQAttempts         = "DLQ_ATTEMPTS"                   // MetaQ only: number of failed attempts to consume a dead letter
	PropertyLastAttempt         = "LAST_ATTEMPT"                   // MetaQ only: true if one more failure makes the message a dead letter
	PropertyError               = "METAQ_ERROR"                    // MetaQ only: the consumer's error from the last attempt
	PropertyErrorKind           = "METAQ_ERROR_KIND"               // MetaQ only: category of PropertyError, for grouping dead letters
	PropertyBinding             = "METAQ_BINDING"                  // MetaQ only: the binding that has copied the message to its topic
	PropertyCRC32               = "__CRC32#"                       // checksum of a record, always the last property
	PropertyTopicSysFlag        = "__RMQ.TRANSIENT.TOPIC_SYS_FLAG" // the topic's system flags, for the client only; unused by MetaQ
	PropertyGroupSysFlag        = "__RMQ.TRANSIENT.GROUP_SYS_FLAG" // the group's system flags, for the client only; unused by MetaQ
)

// Properties of an inner batch, which is a batch of messages that RocketMQ stores as a single record (see [FlagInnerBatch]).
const (
	// PropertyInnerNum is the property with the number of messages in a batch that is stored as one record.
	PropertyInnerNum = "INNER_NUM"
	// PropertyInnerBase is the property with the queue offset of the first message in a batch that is stored as one record.
	PropertyInnerBase = "INNER_BASE"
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

// AppendPropertyAt appends one property to encoded properties that begin at dst[start]. In all else it is like [AppendProperty].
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

// AppendWithout appends the encoded properties props to dst, omitting the properties with the given names.
func AppendWithout(dst, props []byte, names ...string) []byte {
	dst = slices.Grow(dst, len(props))
	keptFrom := 0 // index in props of the first property that is to be kept and is not yet copied to dst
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

// hasAnyName reports whether the name of the encoded property in entry is one of names.
func hasAnyName(entry []byte, names []string) bool {
	for _, name := range names {
		if len(entry) > len(name) && entry[len(name)] == propertyNameEnd && string(entry[:len(name)]) == name {
			return true
		}
	}
	return false
}
