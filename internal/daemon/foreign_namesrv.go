package daemon

import "slices"

// namesrvConf lists the keys of namesrv.conf; listenPort, which broker.conf has too, is in namesrvOnly.
var namesrvConf = slices.Concat(
	refusedUnless(isFalse, "slaves that act as masters do not exist here", "supportActingMaster"),
	refusedUnless(isFalse, "there is no controller", "enableControllerInNamesrv"),
	refusedUnless(oneOf("true"), "the list of topics would still be given to everyone", "enableAllTopicList", "enableTopicList"),
	warnUnless(isEmpty, insteadMount, "kvConfigPath"),
	notNeeded("all files are in the data folder", "configStorePath"),
	[]foreign{{key: "orderMessageEnable", verdict: passed}, {key: "deleteTopicWithBrokerRegistration", verdict: passed}},
	notNeeded("dead brokers are noticed when their connection closes or their time is over", "scanNotActiveBrokerInterval"),
	notNeeded("routes are served as soon as there are any", "needWaitForService", "waitSecondsForService"),
	notNeeded(becauseLoops, "clientRequestThreadPoolNums", "defaultThreadPoolNums", "clientRequestThreadPoolQueueCapacity",
		"defaultThreadPoolQueueCapacity", "unRegisterBrokerQueueCapacity"),
	notNeeded(becauseStatic, "clusterTest", "productEnvName", "notifyMinBrokerIdChanged"),
)
