package daemon

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const becauseNoProxy = "there is no proxy: each node serves gRPC and the classic protocol itself"

// proxyConf lists the keys of rmq-proxy.json that people set, and that broker.conf does not have.
var proxyConf = slices.Concat(
	[]foreign{
		mapsTo("rocketMQClusterName", "cluster"),
		mapsTo("grpcServerPort", "grpc-port"),
		mapsTo("tlsCertPath", "tls-cert-file"),
		mapsTo("tlsKeyPath", "tls-key-file"),
		toConverted("tlsTestModeEnable", "tls-self-signed", onlyTrue),
	},
	notNeeded(becauseKeyPassword, "tlsKeyPassword"),
	notNeeded(becauseNoProxy, "proxyMode", "remotingListenPort", "remotingAccessAddr", "enableAclRpcHookForClusterMode"),
	notNeeded("gRPC clients are always held to a topic's type, and check-message-types extends that to all", "enableTopicMessageTypeCheck"),
)

// proxyOnly replaces rows of the broker's file when the file is a proxy's. A proxy only reads from its name servers, but a broker registers there.
var proxyOnly = map[string]foreign{"namesrvAddr": notNeeded(becauseNoProxy, "namesrvAddr")[0]}

// proxyTuning matches the proxy's keys of thread pools, caches and timings.
var proxyTuning = regexp.MustCompile(`^[a-z][A-Za-z]*(ThreadPoolNums|ThreadPoolQueueCapacity|ThreadQueueCapacity|Cache(ExpiredSeconds|RefreshSeconds|MaxNum))$|` +
	`^(grpcClient|heartbeatSyncer|remotingWaitTimeMills|renew|transactionData|transactionHeartbeat)[A-Z]`)

// proxyInternals are the proxy's other keys.
var proxyInternals = strings.Fields(`
	localHostName proxyClusterName proxyName localServeAddr enablePrintJstack printJstackInMillis printThreadPoolStatusInMillis namesrvDomain
	namesrvDomainSubgroup tlsCertWatchIntervalMs grpcShutdownTimeSeconds grpcBossLoopNum grpcWorkerLoopNum enableGrpcEpoll
	grpcMaxConcurrentCallsPerConnection enableMessageBodyEmptyCheck maxMessageGroupSize
	maxLiteTopicSize maxLiteRenewNumPerChannel maxSyncLiteSubscriptionRate defaultInvisibleTimeMills minInvisibleTimeMillsForRecv maxInvisibleTimeMills
	maxTransactionRecoverySecond channelExpiredInSeconds contextExpiredInSeconds rocketmqMQClientNum
	grpcProxyRelayRequestTimeoutInSeconds useEndpointPortFromRequest longPollingReserveTimeInMillis invisibleTimeMillisWhenClear enableProxyAutoRenew
	maxRenewRetryTimes lockTimeoutMsInHandleGroup useDelayLevel delayLevelTable metricCollectorMode metricCollectorAddress channelExpiredTimeout
	enableRemotingLocalProxyGrpc localProxyConnectTimeoutMs sendLatencyEnable startDetectorEnable detectTimeout detectInterval enableBatchAck`)

// isProxy recognizes a proxy's file by its name, or by a key that only proxies have.
func isProxy(path string, pairs []pair) bool {
	return strings.EqualFold(filepath.Ext(path), ".json") && (strings.Contains(strings.ToLower(filepath.Base(path)), "rmq-proxy") ||
		slices.ContainsFunc(pairs, func(p pair) bool {
			return slices.ContainsFunc(proxyConf, func(f foreign) bool { return f.key == p.key })
		}))
}
