package classic

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// codeRule says what requests of one code do, and how they are served.
type codeRule struct {
	action   admission.Action
	resource admission.Kind
	flags    codeFlags
	handler
}

type codeFlags uint16

const (
	// plainSend: one message or a batch. The next leader can settle it if it stays unanswered.
	plainSend codeFlags = 1 << iota
	// storesMessages: the request waits in the client's socket while the disk is behind.
	storesMessages
	// storesState: the request adds a small entry to the log, and waits only while the disk is far behind.
	storesState
	// repeatable: the request may go to a new leader although the old one may have served it.
	repeatable
	// needsClient: the request is dropped if its connection is closed. Sends, commits and acknowledgements are often a client's last requests, and
	// always count.
	needsClient
	// shared: the request changes what the control shard keeps for all shards, so that shard serves it.
	shared
	// registers: other brokers send the request to each name server, so a follower does not forward it.
	registers
	// editsRoutes: tools send the request to each name server. A follower forwards it and also serves it, in case it becomes the leader.
	editsRoutes
	// lists: the request is about all resources of its kind, whatever its header names.
	lists
	// namesLater: the header does not name the resource. A handler that finds a name asks admission again.
	namesLater
)

// codeRules has every request code that a door knows. It does not change after init, which avoids an initialization cycle through the handlers.
var codeRules map[int32]codeRule

func init() {
	codeRules = map[int32]codeRule{
		// Producers.
		protocol.ReqSendMessage:        {admission.Send, admission.Topic, plainSend | storesMessages, hot(sendMessage)},
		protocol.ReqSendMessageV2:      {admission.Send, admission.Topic, plainSend | storesMessages, hot(sendMessage)},
		protocol.ReqSendBatchMessage:   {admission.Send, admission.Topic, plainSend | storesMessages, hot(sendMessage)},
		protocol.ReqSendReplyMessage:   {admission.Send, admission.Topic, storesMessages, hot(replyMessage)},
		protocol.ReqSendReplyMessageV2: {admission.Send, admission.Topic, storesMessages, hot(replyMessage)},
		protocol.ReqRecallMessage:      {admission.Send, admission.Topic, 0, hot(recallMessage)},
		protocol.ReqEndTransaction:     {admission.Send, admission.Producer, storesState | repeatable, hot(endTransaction)},
		protocol.ReqXaPrepare:          {admission.Send, admission.Topic, storesMessages | repeatable, hot(xa)},
		protocol.ReqXaCommit:           {admission.Send, admission.Topic, storesMessages | repeatable, hot(xa)},
		protocol.ReqXaRollback:         {admission.Connect, admission.Client, storesState | repeatable, hot(xa)},
		protocol.ReqXaRecover:          {admission.Connect, admission.Client, storesState | repeatable, hot(xa)},
		protocol.ReqXaForget:           {admission.Connect, admission.Client, storesState | repeatable, hot(xa)},

		// Consumers.
		protocol.ReqPullMessage:                {admission.Consume, admission.Group, storesState | repeatable, hot(pullMessage)},
		protocol.ReqLitePullMessage:            {admission.Consume, admission.Group, storesState | repeatable, hot(pullMessage)},
		protocol.ReqPullQueues:                 {admission.Consume, admission.Group, storesState | repeatable, hot(pullQueues)},
		protocol.ReqPopMessage:                 {admission.Consume, admission.Group, storesState | repeatable, hot(popMessage)},
		protocol.ReqAckMessage:                 {admission.Consume, admission.Group, storesState | repeatable, hot(ackMessage)},
		protocol.ReqBatchAckMessage:            {admission.Consume, admission.Group, storesState | repeatable, hot(batchAck)},
		protocol.ReqChangeMessageInvisibletime: {admission.Consume, admission.Group, storesState, hot(changeInvisible)},
		protocol.ReqNotification:               {admission.Consume, admission.Group, repeatable, hot(notification)},
		protocol.ReqPeekMessage:                {admission.Consume, admission.Group, repeatable, hot(peekMessage)},
		protocol.ReqQueryAssignment:            {admission.Consume, admission.Group, repeatable, cold(queryAssignment)},
		protocol.ReqQueryConsumerOffset:        {admission.ReadProgress, admission.Group, repeatable, hot(queryConsumerOffset)},
		protocol.ReqUpdateConsumerOffset:       {admission.Commit, admission.Group, storesState | repeatable, hot(updateConsumerOffset)},
		protocol.ReqConsumerSendMsgBack:        {admission.Consume, admission.Group, storesMessages, hot(sendMessageBack)},
		protocol.ReqGetConsumerListByGroup:     {admission.ReadProgress, admission.Group, repeatable, hot(getConsumerList)},
		protocol.ReqLockBatchMq:                {admission.Consume, admission.Group, repeatable | needsClient, hot(lockQueues)},
		protocol.ReqUnlockBatchMq:              {admission.Consume, admission.Group, repeatable | needsClient, hot(unlockQueues)},
		protocol.ReqHeartBeat:                  {admission.Connect, admission.Client, repeatable, hot(heartBeat)},
		protocol.ReqUnregisterClient:           {admission.Connect, admission.Client, repeatable | needsClient, hot(unregisterClient)},

		// What client libraries look up.
		protocol.ReqGetMaxOffset:               {admission.Lookup, admission.Topic, repeatable, hot(getMaxOffset)},
		protocol.ReqGetMinOffset:               {admission.Lookup, admission.Topic, repeatable, hot(getMinOffset)},
		protocol.ReqSearchOffsetByTimestamp:    {admission.Lookup, admission.Topic, repeatable, cold(searchOffset)},
		protocol.ReqGetEarliestMsgStoretime:    {admission.Lookup, admission.Topic, repeatable, cold(earliestStoreTime)},
		protocol.ReqViewMessageById:            {admission.ReadMessages, admission.Topic, repeatable | namesLater, cold(viewMessage)},
		protocol.ReqQueryMessage:               {admission.ReadMessages, admission.Topic, repeatable, reading(queryMessage)},
		protocol.ReqGetTopicStatsInfo:          {admission.Lookup, admission.Topic, repeatable, cold(topicStats)},
		protocol.ReqGetTopicConfig:             {admission.Lookup, admission.Topic, repeatable, cold(getTopicAndOrder)},
		protocol.ReqPollingInfo:                {admission.Lookup, admission.Group, 0, cold(pollingInfo)},
		protocol.ReqCheckClientConfig:          {admission.Lookup, admission.Group, repeatable | namesLater, cold(checkClientConfig)},
		protocol.ReqGetSubscriptiongroupConfig: {admission.Lookup, admission.Group, repeatable, cold(getGroup)},
		protocol.ReqGetBrokerConfig:            {admission.Lookup, admission.Cluster, repeatable, cold(getConfig)},

		// Administration of topics.
		protocol.ReqUpdateAndCreateTopic:         {admission.CreateOrChange, admission.Topic, needsClient | shared, cold(updateTopic)},
		protocol.ReqUpdateAndCreateTopicList:     {admission.CreateOrChange, admission.Topic, needsClient | shared | namesLater, cold(updateTopicList)},
		protocol.ReqDeleteTopicInBroker:          {admission.Delete, admission.Topic, needsClient | shared, cold(deleteTopic)},
		protocol.ReqGetAllTopicConfig:            {admission.View, admission.Topic, repeatable | lists, cold(allTopics)},
		protocol.ReqGetSystemTopicListFromBroker: {admission.View, admission.Topic, repeatable | lists, cold(systemTopics)},
		protocol.ReqQueryTopicConsumeByWho:       {admission.View, admission.Topic, repeatable, cold(topicConsumers)},
		protocol.ReqQueryConsumeQueue:            {admission.View, admission.Topic, repeatable, cold(consumeQueue)},

		// Administration of groups.
		protocol.ReqUpdateAndCreateSubscriptiongroup:     {admission.CreateOrChange, admission.Group, needsClient | shared | namesLater, cold(updateGroup)},
		protocol.ReqUpdateAndCreateSubscriptiongroupList: {admission.CreateOrChange, admission.Group, needsClient | shared | namesLater, cold(updateGroupList)},
		protocol.ReqUpdateAndGetGroupForbidden:           {admission.Change, admission.Group, needsClient | shared, cold(groupForbidden)},
		protocol.ReqSetMessageRequestMode:                {admission.Change, admission.Group, needsClient | shared | namesLater, cold(setRequestMode)},
		protocol.ReqUpdateColdDataFlowCtrConfig:          {admission.Change, admission.Group, needsClient | shared | namesLater, cold(limitColdReads)},
		protocol.ReqRemoveColdDataFlowCtrConfig:          {admission.Change, admission.Group, needsClient | shared | namesLater, cold(unlimitColdReads)},
		protocol.ReqDeleteSubscriptiongroup:              {admission.Delete, admission.Group, needsClient | shared, cold(deleteGroup)},
		protocol.ReqInvokeBrokerToResetOffset:            {admission.ChangeOffsets, admission.Group, needsClient, cold(resetOffset)},
		protocol.ReqCloneGroupOffset:                     {admission.ChangeOffsets, admission.Group, needsClient, cold(cloneOffsets)},
		protocol.ReqDeleteOffsets:                        {admission.ChangeOffsets, admission.Group, needsClient, cold(deleteOffsets)},
		protocol.ReqCallApi:                              {admission.View, admission.Cluster, needsClient | shared | namesLater, cold(callAPI)}, // the use case asks for its own action
		protocol.ReqResendDeadLetter:                     {admission.Redeliver, admission.Group, needsClient, cold(resendDeadLetter)},
		protocol.ReqConsumeMessageDirectly:               {admission.Redeliver, admission.Group, needsClient, relay(consumeDirectly)},
		protocol.ReqGetConsumerRunningInfo:               {admission.InspectClient, admission.Group, repeatable, relay(runningInfo)},
		protocol.ReqInvokeBrokerToGetConsumerStatus:      {admission.InspectClient, admission.Group, needsClient, relay(consumerStatus)},
		protocol.ReqGetAllSubscriptiongroupConfig:        {admission.View, admission.Group, repeatable | lists, cold(allGroups)},
		protocol.ReqGetConsumeStats:                      {admission.View, admission.Group, repeatable, cold(consumeStats)},
		protocol.ReqGetConsumerConnectionList:            {admission.View, admission.Group, repeatable, cold(consumerConnections)},
		protocol.ReqQueryTopicsByConsumer:                {admission.View, admission.Group, repeatable, cold(groupTopics)},
		protocol.ReqGetAllConsumerOffset:                 {admission.View, admission.Group, repeatable | lists, cold(allOffsets)},
		protocol.ReqGetBrokerConsumeStats:                {admission.View, admission.Cluster, repeatable, cold(allConsumeStats)},
		protocol.ReqGetColdDataFlowCtrInfo:               {admission.View, admission.Cluster, repeatable, cold(coldReads)},
		protocol.ReqQuerySubscriptionByConsumer:          {admission.View, admission.Group, repeatable, cold(subscriptionOfGroup)},
		protocol.ReqQueryConsumeTimeSpan:                 {admission.View, admission.Group, repeatable, cold(timeSpan)},
		protocol.ReqQueryCorrectionOffset:                {admission.View, admission.Group, repeatable, cold(correction)},
		protocol.ReqGetAllMessageRequestMode:             {admission.View, admission.Group, repeatable | lists, cold(allRequestModes)},
		protocol.ReqGetProducerConnectionList:            {admission.View, admission.Producer, repeatable, cold(producerConnections)},
		protocol.ReqGetAllProducerInfo:                   {admission.View, admission.Producer, repeatable, cold(allProducers)},
		protocol.ReqResumeCheckHalfMessage:               {admission.Intervene, admission.Producer, needsClient, cold(resumeTransaction)},

		// Administration of the broker.
		protocol.ReqUpdateBrokerConfig:       {admission.Configure, admission.Cluster, needsClient | shared, cold(updateConfig)},
		protocol.ReqCleanExpiredConsumequeue: {admission.Operate, admission.Cluster, needsClient, cold(cleanQueues)},
		protocol.ReqCleanUnusedTopic:         {admission.Operate, admission.Cluster, needsClient, cold(cleanTopics)},
		protocol.ReqDeleteExpiredCommitlog:   {admission.Operate, admission.Cluster, needsClient, cold(dropExpired)},
		protocol.ReqGetBrokerRuntimeInfo:     {admission.View, admission.Cluster, repeatable, cold(runtimeInfo)},
		protocol.ReqViewBrokerStatsData:      {admission.View, admission.Cluster, repeatable, cold(statsData)},
		protocol.ReqGetBrokerHaStatus:        {admission.View, admission.Cluster, repeatable, cold(haStatus)},
		protocol.ReqDescribeSettings:         {admission.View, admission.Cluster, needsClient, cold(describeSettings)},

		// Users and their rules.
		protocol.ReqAuthCreateUser: {admission.ManageServices, admission.User, needsClient | shared, withAccess(putUser)},
		protocol.ReqAuthUpdateUser: {admission.ManageServices, admission.User, needsClient | shared, withAccess(putUser)},
		protocol.ReqAuthDeleteUser: {admission.ManageServices, admission.User, needsClient | shared, withAccess(deleteUser)},
		protocol.ReqAuthGetUser:    {admission.View, admission.User, repeatable | shared, withAccess(listUsers)},
		protocol.ReqAuthListUser:   {admission.View, admission.User, repeatable | shared, withAccess(listUsers)},
		protocol.ReqAuthCreateAcl:  {admission.ManageServices, admission.User, needsClient | shared, withAccess(putACL)},
		protocol.ReqAuthUpdateAcl:  {admission.ManageServices, admission.User, needsClient | shared, withAccess(putACL)},
		protocol.ReqAuthDeleteAcl:  {admission.ManageServices, admission.User, needsClient | shared, withAccess(deleteACL)},
		protocol.ReqAuthGetAcl:     {admission.View, admission.User, repeatable | shared, withAccess(listACLs)},
		protocol.ReqAuthListAcl:    {admission.View, admission.User, repeatable | shared, withAccess(listACLs)},

		// The name server's, whose handlers addNameServer sets.
		protocol.ReqGetRouteinfoByTopic:           {admission.Route, admission.Topic, repeatable, handler{}},
		protocol.ReqGetBrokerClusterInfo:          {admission.Route, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetKvConfig:                   {admission.Lookup, admission.Cluster, repeatable, handler{}},
		protocol.ReqRegisterBroker:                {admission.Operate, admission.Cluster, needsClient | registers, handler{}},
		protocol.ReqUnregisterBroker:              {admission.Operate, admission.Cluster, needsClient | registers, handler{}},
		protocol.ReqQueryDataVersion:              {admission.Operate, admission.Cluster, repeatable | registers, handler{}},
		protocol.ReqBrokerHeartbeat:               {admission.Operate, admission.Cluster, needsClient | registers, handler{}},
		protocol.ReqRegisterTopicInNamesrv:        {admission.Operate, admission.Cluster, needsClient | registers, handler{}},
		protocol.ReqWipeWritePermOfBroker:         {admission.Operate, admission.Cluster, needsClient | editsRoutes, handler{}},
		protocol.ReqAddWritePermOfBroker:          {admission.Operate, admission.Cluster, needsClient | editsRoutes, handler{}},
		protocol.ReqPutKvConfig:                   {admission.Operate, admission.Cluster, needsClient, handler{}},
		protocol.ReqDeleteKvConfig:                {admission.Operate, admission.Cluster, needsClient, handler{}},
		protocol.ReqDeleteTopicInNamesrv:          {admission.Delete, admission.Topic, needsClient | editsRoutes, handler{}},
		protocol.ReqUpdateNamesrvConfig:           {admission.Configure, admission.Cluster, needsClient, handler{}},
		protocol.ReqGetAllTopicListFromNameserver: {admission.View, admission.Topic, repeatable | lists, handler{}},
		protocol.ReqGetTopicsByCluster:            {admission.View, admission.Topic, repeatable | lists, handler{}},
		protocol.ReqGetSystemTopicListFromNs:      {admission.View, admission.Topic, repeatable | lists, handler{}},
		protocol.ReqGetUnitTopicList:              {admission.View, admission.Topic, repeatable | lists, handler{}},
		protocol.ReqGetHasUnitSubTopicList:        {admission.View, admission.Topic, repeatable | lists, handler{}},
		protocol.ReqGetHasUnitSubUnunitTopicList:  {admission.View, admission.Topic, repeatable | lists, handler{}},
		protocol.ReqGetBrokerMemberGroup:          {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetKvlistByNamespace:          {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetNamesrvConfig:              {admission.View, admission.Cluster, repeatable, handler{}},

		// Refused with a reason.
		protocol.ReqUpdateAndCreateStaticTopic:  {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqSetCommitlogReadMode:        {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqSwitchTimerEngine:           {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqCheckRocksdbCqWriteProgress: {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqExportRocksdbConfigToJson:   {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqPopRollback:                 {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqResetMasterFlushOffset:      {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqAddBroker:                   {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},
		protocol.ReqRemoveBroker:                {admission.Operate, admission.Cluster, needsClient, cold(refusePointless)},

		// Not served. Like all reads they are repeatable, so a change of leader does not close the connection.
		protocol.ReqQueryBrokerOffset:           {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetTopicConfigList:          {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetTopicNameList:            {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetAllDelayOffset:           {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetClientConfig:             {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetBrokerClusterAclInfo:     {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetBrokerClusterAclConfig:   {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetTimerCheckPoint:          {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetTimerMetrics:             {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetConsumerStatusFromClient: {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetBrokerEpochCache:         {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetControllerConfig:         {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetBrokerLiteInfo:           {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetParentTopicInfo:          {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetLiteTopicInfo:            {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetLiteClientInfo:           {admission.View, admission.Cluster, repeatable, handler{}},
		protocol.ReqGetLiteGroupInfo:            {admission.View, admission.Cluster, repeatable, handler{}},
	}
	for code := range lowCodeFlags {
		lowCodeFlags[code] = flagsInTable(int32(code))
	}
}

// lowCodeFlags spares sends and pulls the map lookup.
var lowCodeFlags [512]codeFlags

// hasFlag reports whether a request code has a flag.
func hasFlag(code int32, flag codeFlags) bool {
	if uint32(code) < uint32(len(lowCodeFlags)) {
		return lowCodeFlags[code]&flag != 0
	}
	return flagsInTable(code)&flag != 0
}

func flagsInTable(code int32) codeFlags {
	if rule, ok := codeRules[code]; ok {
		return rule.flags
	}
	return needsClient // the leader may run a newer release, in which the code changes something
}
