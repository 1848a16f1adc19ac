package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

type handler func(context.Context, *request) *protocol.Command

// handlers has the same sections as the table of package codes.
var handlers = map[int32]handler{
	// Consumers.
	protocol.ReqQueryAssignment: queryAssignment,

	// What client libraries look up.
	protocol.ReqSearchOffsetByTimestamp:    searchOffset,
	protocol.ReqGetEarliestMsgStoretime:    earliestStoreTime,
	protocol.ReqViewMessageById:            viewMessage,
	protocol.ReqQueryMessage:               queryMessage,
	protocol.ReqGetTopicStatsInfo:          topicStats,
	protocol.ReqGetTopicConfig:             getTopicAndOrder,
	protocol.ReqPollingInfo:                pollingInfo,
	protocol.ReqCheckClientConfig:          checkClientConfig,
	protocol.ReqGetSubscriptiongroupConfig: getGroup,
	protocol.ReqGetBrokerConfig:            getConfig,

	// Administration of topics.
	protocol.ReqUpdateAndCreateTopic:         updateTopic,
	protocol.ReqUpdateAndCreateTopicList:     updateTopicList,
	protocol.ReqDeleteTopicInBroker:          deleteTopic,
	protocol.ReqGetAllTopicConfig:            allTopics,
	protocol.ReqGetSystemTopicListFromBroker: systemTopics,
	protocol.ReqQueryTopicConsumeByWho:       topicConsumers,
	protocol.ReqQueryConsumeQueue:            consumeQueue,

	// Administration of groups.
	protocol.ReqUpdateAndCreateSubscriptiongroup:     updateGroup,
	protocol.ReqUpdateAndCreateSubscriptiongroupList: updateGroupList,
	protocol.ReqUpdateAndGetGroupForbidden:           groupForbidden,
	protocol.ReqSetMessageRequestMode:                setRequestMode,
	protocol.ReqUpdateColdDataFlowCtrConfig:          limitColdReads,
	protocol.ReqRemoveColdDataFlowCtrConfig:          unlimitColdReads,
	protocol.ReqDeleteSubscriptiongroup:              deleteGroup,
	protocol.ReqInvokeBrokerToResetOffset:            resetOffset,
	protocol.ReqCloneGroupOffset:                     cloneOffsets,
	protocol.ReqDeleteOffsets:                        deleteOffsets,
	protocol.ReqCallApi:                              callAPI,
	protocol.ReqPublish:                              publish,
	protocol.ReqResendDeadLetter:                     resendDeadLetter,
	protocol.ReqConsumeMessageDirectly:               consumeDirectly,
	protocol.ReqGetConsumerRunningInfo:               runningInfo,
	protocol.ReqInvokeBrokerToGetConsumerStatus:      consumerStatus,
	protocol.ReqGetAllSubscriptiongroupConfig:        allGroups,
	protocol.ReqGetConsumeStats:                      consumeStats,
	protocol.ReqGetConsumerConnectionList:            consumerConnections,
	protocol.ReqQueryTopicsByConsumer:                groupTopics,
	protocol.ReqGetAllConsumerOffset:                 allOffsets,
	protocol.ReqGetBrokerConsumeStats:                allConsumeStats,
	protocol.ReqGetColdDataFlowCtrInfo:               coldReads,
	protocol.ReqQuerySubscriptionByConsumer:          subscriptionOfGroup,
	protocol.ReqQueryConsumeTimeSpan:                 timeSpan,
	protocol.ReqQueryCorrectionOffset:                correction,
	protocol.ReqGetAllMessageRequestMode:             allRequestModes,
	protocol.ReqGetProducerConnectionList:            producerConnections,
	protocol.ReqGetAllProducerInfo:                   allProducers,
	protocol.ReqResumeCheckHalfMessage:               resumeTransaction,

	// Administration of the broker.
	protocol.ReqUpdateBrokerConfig:       updateConfig,
	protocol.ReqCleanExpiredConsumequeue: cleanQueues,
	protocol.ReqCleanUnusedTopic:         cleanTopics,
	protocol.ReqDeleteExpiredCommitlog:   dropExpired,
	protocol.ReqGetBrokerRuntimeInfo:     runtimeInfo,
	protocol.ReqViewBrokerStatsData:      statsData,
	protocol.ReqGetBrokerHaStatus:        haStatus,
	protocol.ReqDescribeSettings:         describeSettings,

	// Users and their rules.
	protocol.ReqAuthCreateUser: withAccess(putUser),
	protocol.ReqAuthUpdateUser: withAccess(putUser),
	protocol.ReqAuthDeleteUser: withAccess(deleteUser),
	protocol.ReqAuthGetUser:    withAccess(listUsers),
	protocol.ReqAuthListUser:   withAccess(listUsers),
	protocol.ReqAuthCreateAcl:  withAccess(putACL),
	protocol.ReqAuthUpdateAcl:  withAccess(putACL),
	protocol.ReqAuthDeleteAcl:  withAccess(deleteACL),
	protocol.ReqAuthGetAcl:     withAccess(listACLs),
	protocol.ReqAuthListAcl:    withAccess(listACLs),

	// Refused with a reason.
	protocol.ReqUpdateAndCreateStaticTopic:  refuseInapplicable,
	protocol.ReqSetCommitlogReadMode:        refuseInapplicable,
	protocol.ReqSwitchTimerEngine:           refuseInapplicable,
	protocol.ReqCheckRocksdbCqWriteProgress: refuseInapplicable,
	protocol.ReqExportRocksdbConfigToJson:   refuseInapplicable,
	protocol.ReqPopRollback:                 refuseInapplicable,
	protocol.ReqResetMasterFlushOffset:      refuseInapplicable,
	protocol.ReqAddBroker:                   refuseInapplicable,
	protocol.ReqRemoveBroker:                refuseInapplicable,
}
