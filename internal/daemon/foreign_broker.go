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
		to("brokerClusterName", "cluster"),
		to("brokerName", "shard"),
		to("listenPort", "broker-port"),
		to("bindAddress", "bind"),
		toConverted("aclEnable", RequireAuthentication, onlyTrue),
		to("authenticationEnabled", RequireAuthentication),
		to("authorizationEnabled", enforceRules),
		to("initAuthenticationUser", initialUser),
		to("innerClientAuthenticationCredentials", nameserversKey),
		to("namesrvAddr", "nameservers"),
		to("storePathRootDir", "data"),
		to("brokerPermission", "broker-permission"),
		to("autoCreateTopicEnable", "auto-create-topics"),
		to("autoCreateSubscriptionGroup", "auto-create-groups"),
		to("defaultTopicQueueNums", "default-topic-queues"),
		to("maxMessageSize", "max-message-bytes"),
		to("messageDelayLevel", "message-delay-levels"),
		toWithUnit("timerMaxDelaySec", "max-delay", time.Second),
		to("storeReplyMessageEnable", "store-replies"),
		to("replyThreadPoolQueueCapacity", "max-replies"),
		to("mappedFileSizeCommitLog", "segment-bytes"),
		to("maxTransferBytesOnMessageInMemory", "max-pull-bytes"),
		to("maxTransferCountOnMessageInMemory", "max-pull-messages"),
		to("popInflightMessageThreshold", "max-popped"),
		to("maxLmqConsumeQueueNum", "max-light-queues"),
		to("diskSpaceCleanForciblyRatio", "disk-max-use"),
		to("diskSpaceWarningLevelRatio", "disk-stop-use"),
		toConverted("cleanFileForciblyEnable", "disk-max-use", cleanForcibly),
		toConverted("flushDiskType", "durability", flushDiskType),
		toConverted("brokerIP1", "advertise", brokerIP),
		toWithUnit("flushIntervalCommitLog", "sync-interval", time.Millisecond),
		toWithUnit("fileReservedTime", "retention-time", time.Hour),
		toWithUnit("compactionScheduleInternal", "compaction-lag", time.Millisecond),
		toWithUnit("transactionTimeOut", "transaction-timeout", time.Millisecond),
		toWithUnit("transactionCheckInterval", "transaction-check-interval", time.Millisecond),
		to("transactionCheckMax", "transaction-check-max"),
		to("rejectTransactionMessage", "reject-transactions"),
		to("useServerSideResetOffset", "server-side-reset"),
		to("popFromRetryProbability", "pop-retry-percent"),
		to("popFromRetryProbabilityForPriority", "priority-retry-percent"),
		to("priorityOrderAsc", "priority-ascending"),
		to("useSeparateRetryQueue", "separate-retry-queues"),
		to("traceOn", "trace-on"),
		to("enableMixedMessageType", "mixed-message-types"),
		toWithUnit("channelExpiredTimeout", "client-expiry", time.Millisecond),
		toWithUnit("serverChannelMaxIdleTimeSeconds", "idle-timeout", time.Second),
	},

	// Replication.
	unless(oneOf("ASYNC_MASTER", "SYNC_MASTER"), "there are no slave brokers", brokerRole),
	unless(isZero, "there are no slave brokers", "brokerId"),
	unless(isOne, becauseReplicas, "totalReplicas", "inSyncReplicas", "minInSyncReplicas"),
	unless(isEmpty, becauseReplicas, "haMasterAddress", "controllerAddr", "dLegerPeers", "dLegerGroup", "dLegerSelfId"),
	unless(isFalse, becauseReplicas, "enableDLegerCommitLog", "enableControllerMode", "enableSlaveActingMaster", "enableRemoteEscape",
		"allAckInSyncStateSet"),
	not("there is no separate replication port or protocol", "haListenPort", "brokerIP2", "haSendHeartbeatInterval", "haHousekeepingInterval",
		"haTransferBatchSize", "haMaxGapNotInSync", "slaveTimeout", "enableAutoInSyncReplicas", "slaveReadEnable", "offsetCheckInSlave",
		"syncMasterFlushOffsetWhenStartup", "preferredLeaderId", "lockInStrictMode"),

	// Access control and encryption.
	not("metaq access import takes over plain_acl.yml", "migrateAuthFromV1Enabled"),
	not("users and rules are in the log", "authenticationProvider", "authenticationMetadataProvider", "authenticationStrategy",
		"authorizationProvider", "authorizationMetadataProvider", "authorizationStrategy"),
	not("only routes are open to clients without a key", "authenticationWhitelist", "authorizationWhitelist"),

	// Where messages go and how long they stay.
	unless(isEmpty, "there are no plug-ins, so messages would be gone after retention-time; use the setting archive", "messageStorePlugIn"),
	not("light queues are always enabled", "enableLmq", "enableMultiDispatch"),
	not(becauseAnyHour, deleteWhen, "deleteFileBatchMax",
		"deleteCommitLogFilesInterval", "destroyMapedFileIntervalForcibly", "destroyMapedFileInterval", "redeleteHangedFileInterval", "cleanResourceInterval"),
	not("all files are in the data folder", "brokerConfigPath", "rocketmqHome", "storeType"),
	not("one log holds everything; offsets are entries of it and are durable at once", "flushConsumerOffsetInterval", "flushConsumerOffsetHistoryInterval"),
	not(becauseOneLog, "mappedFileSizeConsumeQueue", "mappedFileSizeConsumeQueueExt", "flushCommitLogLeastPages", "flushCommitLogThoroughInterval",
		"flushCommitLogTimed", "commitIntervalCommitLog", "commitCommitLogLeastPages", "commitCommitLogThoroughInterval",
		"flushIntervalConsumeQueue", "flushConsumeQueueLeastPages", "flushConsumeQueueThoroughInterval", "syncFlushTimeout", "putMessageTimeout",
		"transientStorePoolEnable", "transientStorePoolSize", "fastFailIfNoBufferInStorePool", "warmMapedFileEnable",
		"useReentrantLockWhenPutMessage", "osPageCacheBusyTimeOutMills", "messageIndexEnable", "messageIndexSafe", "maxHashSlotNum", "maxIndexNum",
		"transferMsgByHeap", "duplicationEnable", "checkCRCOnRecover", "enableScheduleAsyncDeliver", "enableConsumeQueueExt",
		"bitMapLengthConsumeQueueExt", "maxFilterMessageSize", "maxTopicLength", "autoMessageVersionOnTopicLen"),
	not("reads from the disk have a budget, cold-read-bytes-per-second", "maxTransferBytesOnMessageInDisk", "maxTransferCountOnMessageInDisk",
		"accessMessageInMemoryMaxRatio", "coldDataFlowControlEnable", "coldDataScanEnable", "disableConsumeIfConsumerReadSlowly",
		"consumerFallbehindThreshold"),

	// Capabilities with switches.
	unless(isFalse, becauseServed, "rejectPullConsumerEnable", "timerStopDequeue"),
	unless(oneOf("true"), becauseServed, "litePullMessageEnable"),
	not("SQL92 filters are always on, and what a pull with one may cost is bounded", "enablePropertyFilter"),
	not("retried messages have matched the filter already", "filterSupportRetry"),
	not("conditions are evaluated when messages are pulled; nothing is computed before, or kept", "enableCalcFilterBitMap",
		"expectConsumerNumUseFilter", "maxErrorRateOfBloomFilter", "filterDataCleanTimeSpan"),
	not(becauseTxn, "transactionOpMsgMaxSize", "transactionOpBatchInterval", "transRocksDBEnable"),
	not(becauseTimers, "timerWheelEnable", "timerPrecisionMs", "timerStopEnqueue", "timerSkipUnknownError",
		"timerEnableCheckMetrics", "timerInterceptDelayLevel", "recallMessageEnable"),
	not(becausePop, "reviveQueueNum", "enablePopBufferMerge", "enablePopLog", "popConsumerKVServiceEnable",
		"popConsumerKVServiceInit", "enableSkipLongAwaitingAck"),
	not("retries of popped messages are written to topics of version 2, and read from both", "enableRetryTopicV2"),
	not("max-waiters limits long-polling pops", "popPollingSize", "maxPopPollingSize"),
	not("server-side assignment is always on, and setConsumeMode selects pop", "serverLoadBalancerEnable", "defaultMessageRequestMode"),
	not("max-popped is always on", "enablePopMessageThreshold"),
	not("these topics always exist", "traceTopicEnable", "autoTraceBrokerEnable", "clusterTopicEnable", "brokerTopicEnable"),
	not("queries give 64 messages at most, those by unique key 32", "maxMsgsNumBatch", "defaultQueryMaxNum"),

	// Inside the process.
	not(becauseLoops, "sendMessageThreadPoolNums", "pullMessageThreadPoolNums", "processReplyMessageThreadPoolNums", "queryMessageThreadPoolNums",
		"adminBrokerThreadPoolNums", "clientManageThreadPoolNums", "consumerManageThreadPoolNums", "heartbeatThreadPoolNums",
		"endTransactionThreadPoolNums", "ackMessageThreadPoolNums", "putMessageFutureThreadPoolNums", "litePullMessageThreadPoolNums",
		"serverWorkerThreads", "serverSelectorThreads", "serverCallbackExecutorThreads", "serverOnewaySemaphoreValue", "serverAsyncSemaphoreValue",
		"serverSocketSndBufSize", "serverSocketRcvBufSize", "useEpollNativeSelector", "serverPooledByteBufAllocatorEnable",
		"clientWorkerThreads", "connectTimeoutMillis"),
	not("no request waits in a queue before it is read; limits answer at once", "sendThreadPoolQueueCapacity", "pullThreadPoolQueueCapacity",
		"queryThreadPoolQueueCapacity", "clientManagerThreadPoolQueueCapacity",
		"consumerManagerThreadPoolQueueCapacity", "heartbeatThreadPoolQueueCapacity", "endTransactionPoolQueueCapacity",
		"adminBrokerThreadPoolQueueCapacity", "waitTimeMillsInSendQueue", "waitTimeMillsInPullQueue", "waitTimeMillsInHeartbeatQueue",
		"waitTimeMillsInTransactionQueue", "brokerFastFailureEnable", "enableNetWorkFlowControl"),
	not("waiting pulls are woken by the message itself", "longPollingEnable", "shortPollingTimeMills", "longPollingSuspend"),
	not("registration follows every change at once", "enableSingleTopicRegister", "enableSplitRegistration", "registerNameServerPeriod",
		"registerBrokerTimeoutMills", "forceRegister", "compressedRegister", "brokerHeartbeatInterval", "brokerNotActiveTimeoutMillis"),
	not("name servers are given as addresses, in nameservers", "fetchNamesrvAddrByAddressServer", "fetchNameSrvAddrByDnsLookup", "rmqAddressServerDomain"),
	not(becauseMetrics, "metricsExporterType", "metricsPromExporterPort", "metricsPromExporterHost", "metricsGrpcExporterTarget",
		"metricsGrpcExporterHeader", "metricsLabel", "metricsInDelta", "enableDetailStat", "subscriptionExpiredTimeout"),
	not(becauseStatic, "configBlackList", "regionId", "useTLS", "isEnableBatchPush", "notifyConsumerIdsChangedEnable",
		"realTimeNotifyConsumerChange", "validateSystemTopicWhenUpdateTopic", "startAcceptSendRequestTimeStamp", "startupDelayMs",
		"skipPreOnline", "namesrvAddrByDomain"),
)
