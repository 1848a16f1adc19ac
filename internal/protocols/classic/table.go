package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// handlers names every request code that this door serves.
func (d *Door) handlers() map[int32]handler {
	t := map[int32]handler{
		protocol.ReqSendMessage:      {hot: sendMessage},
		protocol.ReqSendMessageV2:    {hot: sendMessage},
		protocol.ReqSendBatchMessage: {hot: sendMessage},

		protocol.ReqSendReplyMessage:   {hot: replyMessage},
		protocol.ReqSendReplyMessageV2: {hot: replyMessage},

		protocol.ReqPullMessage:     {hot: pullMessage},
		protocol.ReqLitePullMessage: {hot: pullMessage},

		protocol.ReqPopMessage:                 {hot: popMessage},
		protocol.ReqAckMessage:                 {hot: ackMessage},
		protocol.ReqBatchAckMessage:            {hot: batchAck},
		protocol.ReqChangeMessageInvisibletime: {hot: changeInvisible},
		protocol.ReqNotification:               {hot: notification},
		protocol.ReqPeekMessage:                {hot: peekMessage},
		protocol.ReqPollingInfo:                {cold: pollingInfo},
		protocol.ReqQueryAssignment:            {cold: queryAssignment},

		protocol.ReqQueryConsumerOffset:     {hot: queryConsumerOffset},
		protocol.ReqUpdateConsumerOffset:    {hot: updateConsumerOffset},
		protocol.ReqGetMaxOffset:            {hot: getMaxOffset},
		protocol.ReqGetMinOffset:            {hot: getMinOffset},
		protocol.ReqSearchOffsetByTimestamp: {cold: searchOffset},
		protocol.ReqGetEarliestMsgStoretime: {cold: earliestStoreTime},

		protocol.ReqEndTransaction:         {hot: endTransaction},
		protocol.ReqResumeCheckHalfMessage: {cold: resumeTransaction},
		protocol.ReqRecallMessage:          {hot: recallMessage},

		protocol.ReqConsumerSendMsgBack: {hot: sendMessageBack},
		protocol.ReqViewMessageById:     {cold: viewMessage},
		protocol.ReqQueryMessage:        {cold: queryMessage, reads: true},

		protocol.ReqHeartBeat:              {hot: heartBeat},
		protocol.ReqUnregisterClient:       {hot: unregisterClient},
		protocol.ReqGetConsumerListByGroup: {hot: getConsumerList},
		protocol.ReqCheckClientConfig:      {cold: checkClientConfig},
		protocol.ReqLockBatchMq:            {hot: lockQueues},
		protocol.ReqUnlockBatchMq:          {hot: unlockQueues},

		protocol.ReqUpdateAndCreateTopic:                 {cold: updateTopic},
		protocol.ReqUpdateAndCreateTopicList:             {cold: updateTopicList},
		protocol.ReqDeleteTopicInBroker:                  {cold: deleteTopic},
		protocol.ReqGetAllTopicConfig:                    {cold: allTopics},
		protocol.ReqGetTopicConfig:                       {cold: getTopic},
		protocol.ReqGetSystemTopicListFromBroker:         {cold: systemTopics},
		protocol.ReqUpdateAndCreateSubscriptiongroup:     {cold: updateGroup},
		protocol.ReqUpdateAndCreateSubscriptiongroupList: {cold: updateGroupList},
		protocol.ReqDeleteSubscriptiongroup:              {cold: deleteGroup},
		protocol.ReqGetAllSubscriptiongroupConfig:        {cold: allGroups},
		protocol.ReqGetSubscriptiongroupConfig:           {cold: getGroup},

		protocol.ReqGetTopicStatsInfo:         {cold: topicStats},
		protocol.ReqGetConsumeStats:           {cold: consumeStats},
		protocol.ReqGetConsumerConnectionList: {cold: consumerConnections},
		protocol.ReqGetProducerConnectionList: {cold: producerConnections},
		protocol.ReqQueryTopicConsumeByWho:    {cold: topicConsumers},
		protocol.ReqQueryTopicsByConsumer:     {cold: groupTopics},
		protocol.ReqGetAllConsumerOffset:      {cold: allOffsets},
		protocol.ReqInvokeBrokerToResetOffset: {cold: resetOffset},
		protocol.ReqGetBrokerConfig:           {cold: getConfig},
		protocol.ReqUpdateBrokerConfig:        {cold: updateConfig},
		protocol.ReqGetBrokerRuntimeInfo:      {cold: runtimeInfo},
	}
	addAdministration(t)
	addPointless(t)
	d.addNameServer(t)
	d.share(t)
	openToClients(t)
	return t
}

// addAdministration adds what only tools ask for.
func addAdministration(t map[int32]handler) {
	t[protocol.ReqGetConsumerRunningInfo] = relay(runningInfo)
	t[protocol.ReqConsumeMessageDirectly] = relay(consumeDirectly)
	t[protocol.ReqInvokeBrokerToGetConsumerStatus] = relay(consumerStatus)
	for code, serve := range map[int32]func(context.Context, *request) *protocol.Command{
		protocol.ReqViewBrokerStatsData:         statsData,
		protocol.ReqGetBrokerConsumeStats:       allConsumeStats,
		protocol.ReqGetAllProducerInfo:          allProducers,
		protocol.ReqQuerySubscriptionByConsumer: subscriptionOfGroup,
		protocol.ReqQueryConsumeTimeSpan:        timeSpan,
		protocol.ReqQueryConsumeQueue:           consumeQueue,
		protocol.ReqQueryCorrectionOffset:       correction,
		protocol.ReqCloneGroupOffset:            cloneOffsets,
		protocol.ReqUpdateAndGetGroupForbidden:  groupForbidden,
		protocol.ReqCleanExpiredConsumequeue:    cleanQueues,
		protocol.ReqCleanUnusedTopic:            cleanTopics,
		protocol.ReqDeleteExpiredCommitlog:      dropExpired,
		protocol.ReqSetMessageRequestMode:       setRequestMode,
		protocol.ReqGetAllMessageRequestMode:    allRequestModes,
		protocol.ReqGetBrokerHaStatus:           haStatus,
		protocol.ReqDescribeSettings:            describeSettings,
		protocol.ReqDeleteOffsets:               deleteOffsets,
		protocol.ReqResendDeadLetter:            resendDeadLetter,
	} {
		t[code] = handler{cold: serve}
	}
}

// addNameServer adds the codes of the name server in the same process.
func (d *Door) addNameServer(t map[int32]handler) {
	ns := d.opts.NameServer
	if ns == nil || d.opts.Control != nil { // the leader of another shard may know old routes
		return
	}
	for _, code := range ns.Codes() {
		if ns.Blocks(code) {
			t[code] = handler{cold: changeNames}
			continue
		}
		t[code] = handler{hot: func(_ *worker, conn *conn, c *protocol.Command) error {
			conn.answer(c, ns.Serve(conn.Session, c))
			return nil
		}}
	}
}
