package sending

import (
	"github.com/metaqio/metaq/internal/storage/view/txn"
	"github.com/metaqio/metaq/message"
)

// Reserved reports whether a property belongs to RocketMQ. Other protocols keep such names apart from their users' properties, so that a consumer
// can send on what it has received.
func Reserved[S string | []byte](name S) bool { return reservedProperties[string(name)] }

var reservedProperties = setOf(
	// Those with a field of their own in gRPC.
	message.PropertyUniqueKey, message.PropertyTags, message.PropertyKeys, message.PropertyShardingKey, message.PropertyLiteTopic,
	message.PropertyTraceContext, message.PropertyBornHost, message.PropertyBornTimestamp, message.PropertyPriority, message.PropertyHalf,
	message.PropertyCheckImmunityTime, message.PropertyDLQOriginTopic, message.PropertyDLQOriginMessageID, message.PropertyPopReceipt,
	message.PropertyTimerDeliverMs,
	// Those of brokers and of classic clients.
	message.PropertyTraceOn, message.PropertyRegion, message.PropertyWait, message.PropertyDelayLevel, message.PropertyRetryTopic,
	message.PropertyRealTopic, message.PropertyRealQueueID, message.PropertyProducerGroup, message.PropertyMinOffset, message.PropertyMaxOffset,
	message.PropertyOriginMessageID, message.PropertyReconsumeTime, message.PropertyMaxReconsumeTimes, message.PropertyConsumeStartTime,
	message.PropertyPopReceiptOffset, message.PropertyFirstPopTime, message.PropertyOriginGroup, message.PropertyPreparedQueueOffset,
	message.PropertyUniqueKeyExtension, message.PropertyInstanceID, message.PropertyCorrelationID, message.PropertyReplyToClient,
	message.PropertyTTL, message.PropertyArriveTime, message.PropertyPushReplyTime, message.PropertyCluster, message.PropertyMessageType,
	message.PropertyMultiDispatch, message.PropertyMultiQueueOffset, message.PropertyTimerDelayMs, message.PropertyTimerDelaySec, message.PropertyTimerEnqueueMs,
	message.PropertyTimerDequeueMs, message.PropertyTimerRollTimes, message.PropertyTimerOutMs, message.PropertyTimerDeleteKey,
	message.PropertyTimerDelayLevel, message.PropertyCRC32, message.PropertyTransactionID, message.PropertyTransactionChecks,
	message.PropertyInnerNum, message.PropertyInnerBase, txn.PropertySender,
	"BUYER_ID", "TRANSFER_FLAG", "CORRECTION_FLAG", "MQ2_FLAG", "DUP_INFO",
)

func setOf(names ...string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}
