package daemon

import (
	"slices"
	"time"
)

// Reasons that several keys share.
const (
	becauseLoops    = "event loops serve all requests; there are no pools to size"
	becauseOneLog   = "the log is written by plain writes of whole batches, and everything else is derived from it"
	becauseMetrics  = "metrics are read from /metrics, on every port, or pushed to otlp-endpoint"
	becauseReplicas = "replicas are set up with --join, not with slaves, controllers or DLedger"
	becauseTimers   = "timers are a view of the log that is always on, and delivers when a message is due"
	becauseTxn      = "decisions about transactions are entries of the log; there is no second topic for them"
	becausePop      = "popped messages are a view of the log without such parts"
	becauseServed   = "consumers would get the messages all the same"
	becauseAnyHour  = "expired segments are dropped when they expire, at any hour"
	becauseStatic   = "it changes no behaviour that clients rely on"
)

// brokerConf lists the keys of broker.conf that people set (and those of the store, which stand in the same file).
var brokerConf = slices.Concat(
	[]foreign{
		mapsTo("brokerClusterName", "cluster"),
		mapsTo("brokerName", "shard"),
		mapsTo("listenPort", "broker-port"),
		mapsTo("bindAddress", "bind"),
		toConverted("aclEnable", RequireAuthentication, onlyTrue),
		mapsTo("authenticationEnabled", RequireAuthentication),
		mapsTo("authorizationEnabled", enforceRules),
		mapsTo("initAuthenticationUser", initialUser),
		mapsTo("innerClientAuthenticationCredentials", nameserversKey),
		mapsTo("namesrvAddr", "nameservers"),
		mapsTo("storePathRootDir", "data"),
		mapsTo("brokerPermission", "broker-permission"),
		mapsTo("autoCreateTopicEnable", "auto-create-topics"),
		mapsTo("autoCreateSubscriptionGroup", "auto-create-groups"),
		mapsTo("defaultTopicQueueNums", "default-topic-queues"),
		mapsTo("maxMessageSize", "max-message-bytes"),
		mapsTo("messageDelayLevel", "message-delay-levels"),
		toWithUnit("timerMaxDelaySec", "max-delay", time.Second),
		mapsTo("storeReplyMessageEnable", "store-replies"),
		mapsTo("replyThreadPoolQueueCapacity", "max-replies"),
		mapsTo("mappedFileSizeCommitLog", "segment-bytes"),
		mapsTo("maxTransferBytesOnMessageInMemory", "max-pull-bytes"),
		mapsTo("maxTransferCountOnMessageInMemory", "max-pull-messages"),
		mapsTo("popInflightMessageThreshold", "max-popped"),
		mapsTo("maxLmqConsumeQueueNum", "max-light-queues"),
		mapsTo("diskSpaceCleanForciblyRatio", "disk-max-use"),
		mapsTo("diskSpaceWarningLevelRatio", "disk-stop-use"),
		toConverted("cleanFileForciblyEnable", "disk-max-use", convertCleanForcibly),
		toConverted("flushDiskType", "durability", flushDiskType),
		toConverted("brokerIP1", "advertise", brokerIP),
		toWithUnit("flushIntervalCommitLog", "sync-interval", time.Millisecond),
		toWithUnit("fileReservedTime", "retention-time", time.Hour),
		toWithUnit("compactionScheduleInternal", "compaction-lag", time.Millisecond),
		toWithUnit("transactionTimeOut", "transaction-timeout", time.Millisecond),
		toWithUnit("transactionCheckInterval", "transaction-check-interval", time.Millisecond),
		mapsTo("transactionCheckMax", "transaction-check-max"),
		mapsTo("rejectTransactionMessage", "reject-transactions"),
		mapsTo("useServerSideResetOffset", "server-side-reset"),
		mapsTo("popFromRetryProbability", "pop-retry-percent"),
		mapsTo("popFromRetryProbabilityForPriority", "priority-retry-percent"),
		mapsTo("priorityOrderAsc", "priority-ascending"),
		mapsTo("useSeparateRetryQueue", "separate-retry-queues"),
		mapsTo("traceOn", "trace-on"),
		mapsTo("enableMixedMessageType", "mixed-message-types"),
		toWithUnit("channelExpiredTimeout", "client-expiry", time.Millisecond),
		toWithUnit("serverChannelMaxIdleTimeSeconds", "idle-timeout", time.Second),
	},

	// Replication.
	refusedUnless(oneOf("ASYNC_MASTER", "SYNC_MASTER"), "there are no slave brokers", brokerRole),
	refusedUnless(isZero, "there are no slave brokers", "brokerId"),
	refusedUnless(isOne, becauseReplicas, "totalReplicas", "inSyncReplicas", "minInSyncReplicas"),
	refusedUnless(isEmpty, becauseReplicas, "haMasterAddress", "controllerAddr", "dLegerPeers", "dLegerGroup", "dLegerSelfId"),
	refusedUnless(isFalse, becauseReplicas, "enableDLegerCommitLog", "enableControllerMode", "enableSlaveActingMaster", "enableRemoteEscape",
		"allAckInSyncStateSet"),
	notNeeded("there is no separate replication port or protocol", "haListenPort", "brokerIP2", "haSendHeartbeatInterval", "haHousekeepingInterval",
		"haTransferBatchSize", "haMaxGapNotInSync", "slaveTimeout", "enableAutoInSyncReplicas", "slaveReadEnable", "offsetCheckInSlave",
		"syncMasterFlushOffsetWhenStartup", "preferredLeaderId", "lockInStrictMode"),

	// Access control and encryption.
	notNeeded("metaq access import takes over plain_acl.yml", "migrateAuthFromV1Enabled"),
	notNeeded("users and rules are in the log", "authenticationProvider", "authenticationMetadataProvider", "authenticationStrategy",
		"authorizationProvider", "authorizationMetadataProvider", "authorizationStrategy"),
	notNeeded("only routes are open to clients without a key", "authenticationWhitelist", "authorizationWhitelist"),

	// Where messages go and how long they stay.
	refusedUnless(isEmpty, "there are no plug-ins, so messages would be gone after retention-time; use the setting archive", "messageStorePlugIn"),
	notNeeded("light queues are always enabled", "enableLmq", "enableMultiDispatch"),
	notNeeded(becauseAnyHour, deleteWhen, "deleteFileBatchMax",
		"deleteCommitLogFilesInterval", "destroyMapedFileIntervalForcibly", "destroyMapedFileInterval", "redeleteHangedFileInterval", "cleanResourceInterval"),
	notNeeded("all files are in the data folder", "brokerConfigPath", "rocketmqHome", "storeType"),
	notNeeded("one log holds everything; offsets are entries of it and are durable at once", "flushConsumerOffsetInterval", "flushConsumerOffsetHistoryInterval"),
	notNeeded(becauseOneLog, "mappedFileSizeConsumeQueue", "mappedFileSizeConsumeQueueExt", "flushCommitLogLeastPages", "flushCommitLogThoroughInterval",
		"flushCommitLogTimed", "commitIntervalCommitLog", "commitCommitLogLeastPages", "commitCommitLogThoroughInterval",
		"flushIntervalConsumeQueue", "flushConsumeQueueLeastPages", "flushConsumeQueueThoroughInterval", "syncFlushTimeout", "putMessageTimeout",
		"transientStorePoolEnable", "transientStorePoolSize", "fastFailIfNoBufferInStorePool", "warmMapedFileEnable",
		"useReentrantLockWhenPutMessage", "osPageCacheBusyTimeOutMills", "messageIndexEnable", "messageIndexSafe", "maxHashSlotNum", "maxIndexNum",
		"transferMsgByHeap", "duplicationEnable", "checkCRCOnRecover", "enableScheduleAsyncDeliver", "enableConsumeQueueExt",
		"bitMapLengthConsumeQueueExt", "maxFilterMessageSize", "maxTopicLength", "autoMessageVersionOnTopicLen"),
	notNeeded("reads from the disk have a budget, cold-read-bytes-per-second", "maxTransferBytesOnMessageInDisk", "maxTransferCountOnMessageInDisk",
		"accessMessageInMemoryMaxRatio", "coldDataFlowControlEnable", "coldDataScanEnable", "disableConsumeIfConsumerReadSlowly",
		"consumerFallbehindThreshold"),

	// Capabilities with switches.
	refusedUnless(isFalse, becauseServed, "rejectPullConsumerEnable", "timerStopDequeue"),
	refusedUnless(oneOf("true"), becauseServed, "litePullMessageEnable"),
	notNeeded("SQL92 filters are always on, and what a pull with one may cost is bounded", "enablePropertyFilter"),
	notNeeded("retried messages have matched the filter already", "filterSupportRetry"),
	notNeeded("conditions are evaluated when messages are pulled; nothing is computed before, or kept", "enableCalcFilterBitMap",
		"expectConsumerNumUseFilter", "maxErrorRateOfBloomFilter", "filterDataCleanTimeSpan"),
	notNeeded(becauseTxn, "transactionOpMsgMaxSize", "transactionOpBatchInterval", "transRocksDBEnable"),
	notNeeded(becauseTimers, "timerWheelEnable", "timerPrecisionMs", "timerStopEnqueue", "timerSkipUnknownError",
		"timerEnableCheckMetrics", "timerInterceptDelayLevel", "recallMessageEnable"),
	notNeeded(becausePop, "reviveQueueNum", "enablePopBufferMerge", "enablePopLog", "popConsumerKVServiceEnable",
		"popConsumerKVServiceInit", "enableSkipLongAwaitingAck"),
	notNeeded("retries of popped messages are written to topics of version 2, and read from both", "enableRetryTopicV2"),
	notNeeded("max-waiters limits long-polling pops", "popPollingSize", "maxPopPollingSize"),
	notNeeded("server-side assignment is always on, and setConsumeMode selects pop", "serverLoadBalancerEnable", "defaultMessageRequestMode"),
	notNeeded("max-popped is always on", "enablePopMessageThreshold"),
	notNeeded("these topics always exist", "traceTopicEnable", "autoTraceBrokerEnable", "clusterTopicEnable", "brokerTopicEnable"),
	notNeeded("queries give 64 messages at most, those by unique key 32", "maxMsgsNumBatch", "defaultQueryMaxNum"),

	// Inside the process.
	notNeeded(becauseLoops, "sendMessageThreadPoolNums", "pullMessageThreadPoolNums", "processReplyMessageThreadPoolNums", "queryMessageThreadPoolNums",
		"adminBrokerThreadPoolNums", "clientManageThreadPoolNums", "consumerManageThreadPoolNums", "heartbeatThreadPoolNums",
		"endTransactionThreadPoolNums", "ackMessageThreadPoolNums", "putMessageFutureThreadPoolNums", "litePullMessageThreadPoolNums",
		"serverWorkerThreads", "serverSelectorThreads", "serverCallbackExecutorThreads", "serverOnewaySemaphoreValue", "serverAsyncSemaphoreValue",
		"serverSocketSndBufSize", "serverSocketRcvBufSize", "useEpollNativeSelector", "serverPooledByteBufAllocatorEnable",
		"clientWorkerThreads", "connectTimeoutMillis"),
	notNeeded("no request waits in a queue before it is read; limits answer at once", "sendThreadPoolQueueCapacity", "pullThreadPoolQueueCapacity",
		"queryThreadPoolQueueCapacity", "clientManagerThreadPoolQueueCapacity",
		"consumerManagerThreadPoolQueueCapacity", "heartbeatThreadPoolQueueCapacity", "endTransactionPoolQueueCapacity",
		"adminBrokerThreadPoolQueueCapacity", "waitTimeMillsInSendQueue", "waitTimeMillsInPullQueue", "waitTimeMillsInHeartbeatQueue",
		"waitTimeMillsInTransactionQueue", "brokerFastFailureEnable", "enableNetWorkFlowControl"),
	notNeeded("waiting pulls are woken by the message itself", "longPollingEnable", "shortPollingTimeMills", "longPollingSuspend"),
	notNeeded("registration follows every change at once", "enableSingleTopicRegister", "enableSplitRegistration", "registerNameServerPeriod",
		"registerBrokerTimeoutMills", "forceRegister", "compressedRegister", "brokerHeartbeatInterval", "brokerNotActiveTimeoutMillis"),
	notNeeded("name servers are given as addresses, in nameservers", "fetchNamesrvAddrByAddressServer", "fetchNameSrvAddrByDnsLookup", "rmqAddressServerDomain"),
	notNeeded(becauseMetrics, "metricsExporterType", "metricsPromExporterPort", "metricsPromExporterHost", "metricsGrpcExporterTarget",
		"metricsGrpcExporterHeader", "metricsLabel", "metricsInDelta", "enableDetailStat", "subscriptionExpiredTimeout"),
	notNeeded(becauseStatic, "configBlackList", "regionId", "useTLS", "isEnableBatchPush", "notifyConsumerIdsChangedEnable",
		"realTimeNotifyConsumerChange", "validateSystemTopicWhenUpdateTopic", "startAcceptSendRequestTimeStamp", "startupDelayMs",
		"skipPreOnline", "namesrvAddrByDomain"),
)
