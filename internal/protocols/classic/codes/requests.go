package codes

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Rule says what the requests of one code do.
type Rule struct {
	Action   admission.Action
	Resource admission.Kind
	Flags    Flags
}

// Flags say how a request is served, forwarded and admitted.
type Flags uint16

const (
	// PlainSend: one message or a batch. The next leader can settle it if it stays unanswered.
	PlainSend Flags = 1 << iota
	// StoresMessages: the request waits in the client's socket while the disk is behind.
	StoresMessages
	// StoresState: the request adds a small entry to the log, and waits only while the disk is far behind.
	StoresState
	// Repeatable: the request may go to a new leader although the old one may have served it.
	Repeatable
	// NeedsClient: the request is dropped if its connection is closed. Sends, commits and acknowledgements are often a client's last requests, and
	// always count.
	NeedsClient
	// Shared: the request changes what the control shard keeps for all shards, so that shard serves it.
	Shared
	// Registers: other brokers send the request to each name server, so a follower does not forward it.
	Registers
	// EditsRoutes: tools send the request to each name server. A follower forwards it and also serves it, in case it becomes the leader.
	EditsRoutes
	// Lists: the request is about all resources of its kind, whatever its header names.
	Lists
	// NamesLater: the header does not name the resource. A handler that finds a name asks admission again.
	NamesLater
	// ReadsLog: the handler may wait for the budget of disk reads.
	ReadsLog
	// AsksClient: the handler waits for the answer of another client or shard, so it needs a goroutine outside the pool.
	AsksClient
)

// rules has every known request code.
var rules = map[int32]Rule{
	// Producers.
	protocol.ReqPublish:            {admission.Send, admission.Exchange, AsksClient},
	protocol.ReqSendMessage:        {admission.Send, admission.Topic, PlainSend | StoresMessages},
	protocol.ReqSendMessageV2:      {admission.Send, admission.Topic, PlainSend | StoresMessages},
	protocol.ReqSendBatchMessage:   {admission.Send, admission.Topic, PlainSend | StoresMessages},
	protocol.ReqSendReplyMessage:   {admission.Send, admission.Topic, StoresMessages},
	protocol.ReqSendReplyMessageV2: {admission.Send, admission.Topic, StoresMessages},
	protocol.ReqRecallMessage:      {admission.Send, admission.Topic, 0},
	protocol.ReqEndTransaction:     {admission.Send, admission.Producer, StoresState | Repeatable},
	protocol.ReqXaPrepare:          {admission.Send, admission.Topic, StoresMessages | Repeatable},
	protocol.ReqXaCommit:           {admission.Send, admission.Topic, StoresMessages | Repeatable},
	protocol.ReqXaRollback:         {admission.Connect, admission.Client, StoresState | Repeatable},
	protocol.ReqXaRecover:          {admission.Connect, admission.Client, StoresState | Repeatable},
	protocol.ReqXaForget:           {admission.Connect, admission.Client, StoresState | Repeatable},

	// Consumers.
	protocol.ReqPullMessage:                {admission.Consume, admission.Group, StoresState | Repeatable},
	protocol.ReqLitePullMessage:            {admission.Consume, admission.Group, StoresState | Repeatable},
	protocol.ReqPullQueues:                 {admission.Consume, admission.Group, StoresState | Repeatable},
	protocol.ReqPopMessage:                 {admission.Consume, admission.Group, StoresState | Repeatable},
	protocol.ReqAckMessage:                 {admission.Consume, admission.Group, StoresState | Repeatable},
	protocol.ReqBatchAckMessage:            {admission.Consume, admission.Group, StoresState | Repeatable},
	protocol.ReqChangeMessageInvisibletime: {admission.Consume, admission.Group, StoresState},
	protocol.ReqNotification:               {admission.Consume, admission.Group, Repeatable},
	protocol.ReqPeekMessage:                {admission.Consume, admission.Group, Repeatable},
	protocol.ReqQueryAssignment:            {admission.Consume, admission.Group, Repeatable},
	protocol.ReqQueryConsumerOffset:        {admission.ReadProgress, admission.Group, Repeatable},
	protocol.ReqUpdateConsumerOffset:       {admission.Commit, admission.Group, StoresState | Repeatable},
	protocol.ReqConsumerSendMsgBack:        {admission.Consume, admission.Group, StoresMessages},
	protocol.ReqGetConsumerListByGroup:     {admission.ReadProgress, admission.Group, Repeatable},
	protocol.ReqLockBatchMq:                {admission.Consume, admission.Group, Repeatable | NeedsClient},
	protocol.ReqUnlockBatchMq:              {admission.Consume, admission.Group, Repeatable | NeedsClient},
	protocol.ReqHeartBeat:                  {admission.Connect, admission.Client, Repeatable},
	protocol.ReqUnregisterClient:           {admission.Connect, admission.Client, Repeatable | NeedsClient},

	// What client libraries look up.
	protocol.ReqGetMaxOffset:               {admission.Lookup, admission.Topic, Repeatable},
	protocol.ReqGetMinOffset:               {admission.Lookup, admission.Topic, Repeatable},
	protocol.ReqSearchOffsetByTimestamp:    {admission.Lookup, admission.Topic, Repeatable},
	protocol.ReqGetEarliestMsgStoretime:    {admission.Lookup, admission.Topic, Repeatable},
	protocol.ReqViewMessageById:            {admission.ReadMessages, admission.Topic, Repeatable | NamesLater},
	protocol.ReqQueryMessage:               {admission.ReadMessages, admission.Topic, Repeatable | ReadsLog},
	protocol.ReqGetTopicStatsInfo:          {admission.Lookup, admission.Topic, Repeatable},
	protocol.ReqGetTopicConfig:             {admission.Lookup, admission.Topic, Repeatable},
	protocol.ReqPollingInfo:                {admission.Lookup, admission.Group, 0},
	protocol.ReqCheckClientConfig:          {admission.Lookup, admission.Group, Repeatable | NamesLater},
	protocol.ReqGetSubscriptiongroupConfig: {admission.Lookup, admission.Group, Repeatable},
	protocol.ReqGetBrokerConfig:            {admission.Lookup, admission.Cluster, Repeatable},

	// Administration of topics.
	protocol.ReqUpdateAndCreateTopic:         {admission.CreateOrChange, admission.Topic, NeedsClient | Shared},
	protocol.ReqUpdateAndCreateTopicList:     {admission.CreateOrChange, admission.Topic, NeedsClient | Shared | NamesLater},
	protocol.ReqDeleteTopicInBroker:          {admission.Delete, admission.Topic, NeedsClient | Shared},
	protocol.ReqGetAllTopicConfig:            {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetSystemTopicListFromBroker: {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqQueryTopicConsumeByWho:       {admission.View, admission.Topic, Repeatable},
	protocol.ReqQueryConsumeQueue:            {admission.View, admission.Topic, Repeatable},

	// Administration of groups.
	protocol.ReqUpdateAndCreateSubscriptiongroup:     {admission.CreateOrChange, admission.Group, NeedsClient | Shared | NamesLater},
	protocol.ReqUpdateAndCreateSubscriptiongroupList: {admission.CreateOrChange, admission.Group, NeedsClient | Shared | NamesLater},
	protocol.ReqUpdateAndGetGroupForbidden:           {admission.Change, admission.Group, NeedsClient | Shared},
	protocol.ReqSetMessageRequestMode:                {admission.Change, admission.Group, NeedsClient | Shared | NamesLater},
	protocol.ReqUpdateColdDataFlowCtrConfig:          {admission.Change, admission.Group, NeedsClient | Shared | NamesLater},
	protocol.ReqRemoveColdDataFlowCtrConfig:          {admission.Change, admission.Group, NeedsClient | Shared | NamesLater},
	protocol.ReqDeleteSubscriptiongroup:              {admission.Delete, admission.Group, NeedsClient | Shared},
	protocol.ReqInvokeBrokerToResetOffset:            {admission.ChangeOffsets, admission.Group, NeedsClient},
	protocol.ReqCloneGroupOffset:                     {admission.ChangeOffsets, admission.Group, NeedsClient},
	protocol.ReqDeleteOffsets:                        {admission.ChangeOffsets, admission.Group, NeedsClient},
	protocol.ReqCallApi:                              {admission.View, admission.Cluster, NeedsClient | Shared | NamesLater}, // the use case asks for its own action
	protocol.ReqResendDeadLetter:                     {admission.Redeliver, admission.Group, NeedsClient},
	protocol.ReqConsumeMessageDirectly:               {admission.Redeliver, admission.Group, NeedsClient | AsksClient},
	protocol.ReqGetConsumerRunningInfo:               {admission.InspectClient, admission.Group, Repeatable | AsksClient},
	protocol.ReqInvokeBrokerToGetConsumerStatus:      {admission.InspectClient, admission.Group, NeedsClient | AsksClient},
	protocol.ReqGetAllSubscriptiongroupConfig:        {admission.View, admission.Group, Repeatable | Lists},
	protocol.ReqGetConsumeStats:                      {admission.View, admission.Group, Repeatable},
	protocol.ReqGetConsumerConnectionList:            {admission.View, admission.Group, Repeatable},
	protocol.ReqQueryTopicsByConsumer:                {admission.View, admission.Group, Repeatable},
	protocol.ReqGetAllConsumerOffset:                 {admission.View, admission.Group, Repeatable | Lists},
	protocol.ReqGetBrokerConsumeStats:                {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetColdDataFlowCtrInfo:               {admission.View, admission.Cluster, Repeatable},
	protocol.ReqQuerySubscriptionByConsumer:          {admission.View, admission.Group, Repeatable},
	protocol.ReqQueryConsumeTimeSpan:                 {admission.View, admission.Group, Repeatable},
	protocol.ReqQueryCorrectionOffset:                {admission.View, admission.Group, Repeatable},
	protocol.ReqGetAllMessageRequestMode:             {admission.View, admission.Group, Repeatable | Lists},
	protocol.ReqGetProducerConnectionList:            {admission.View, admission.Producer, Repeatable},
	protocol.ReqGetAllProducerInfo:                   {admission.View, admission.Producer, Repeatable},
	protocol.ReqResumeCheckHalfMessage:               {admission.Intervene, admission.Producer, NeedsClient},

	// Administration of the broker.
	protocol.ReqUpdateBrokerConfig:       {admission.Configure, admission.Cluster, NeedsClient | Shared},
	protocol.ReqCleanExpiredConsumequeue: {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqCleanUnusedTopic:         {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqDeleteExpiredCommitlog:   {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqGetBrokerRuntimeInfo:     {admission.View, admission.Cluster, Repeatable},
	protocol.ReqViewBrokerStatsData:      {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetBrokerHaStatus:        {admission.View, admission.Cluster, Repeatable},
	protocol.ReqDescribeSettings:         {admission.View, admission.Cluster, NeedsClient},

	// Users and their rules.
	protocol.ReqAuthCreateUser: {admission.ManageServices, admission.User, NeedsClient | Shared},
	protocol.ReqAuthUpdateUser: {admission.ManageServices, admission.User, NeedsClient | Shared},
	protocol.ReqAuthDeleteUser: {admission.ManageServices, admission.User, NeedsClient | Shared},
	protocol.ReqAuthGetUser:    {admission.View, admission.User, Repeatable | Shared},
	protocol.ReqAuthListUser:   {admission.View, admission.User, Repeatable | Shared},
	protocol.ReqAuthCreateAcl:  {admission.ManageServices, admission.User, NeedsClient | Shared},
	protocol.ReqAuthUpdateAcl:  {admission.ManageServices, admission.User, NeedsClient | Shared},
	protocol.ReqAuthDeleteAcl:  {admission.ManageServices, admission.User, NeedsClient | Shared},
	protocol.ReqAuthGetAcl:     {admission.View, admission.User, Repeatable | Shared},
	protocol.ReqAuthListAcl:    {admission.View, admission.User, Repeatable | Shared},

	// The name server's.
	protocol.ReqGetRouteinfoByTopic:           {admission.Route, admission.Topic, Repeatable},
	protocol.ReqGetBrokerClusterInfo:          {admission.Route, admission.Cluster, Repeatable},
	protocol.ReqGetKvConfig:                   {admission.Lookup, admission.Cluster, Repeatable},
	protocol.ReqRegisterBroker:                {admission.Operate, admission.Cluster, NeedsClient | Registers},
	protocol.ReqUnregisterBroker:              {admission.Operate, admission.Cluster, NeedsClient | Registers},
	protocol.ReqQueryDataVersion:              {admission.Operate, admission.Cluster, Repeatable | Registers},
	protocol.ReqBrokerHeartbeat:               {admission.Operate, admission.Cluster, NeedsClient | Registers},
	protocol.ReqRegisterTopicInNamesrv:        {admission.Operate, admission.Cluster, NeedsClient | Registers},
	protocol.ReqWipeWritePermOfBroker:         {admission.Operate, admission.Cluster, NeedsClient | EditsRoutes},
	protocol.ReqAddWritePermOfBroker:          {admission.Operate, admission.Cluster, NeedsClient | EditsRoutes},
	protocol.ReqPutKvConfig:                   {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqDeleteKvConfig:                {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqDeleteTopicInNamesrv:          {admission.Delete, admission.Topic, NeedsClient | EditsRoutes},
	protocol.ReqUpdateNamesrvConfig:           {admission.Configure, admission.Cluster, NeedsClient},
	protocol.ReqGetAllTopicListFromNameserver: {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetTopicsByCluster:            {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetSystemTopicListFromNs:      {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetUnitTopicList:              {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetHasUnitSubTopicList:        {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetHasUnitSubUnunitTopicList:  {admission.View, admission.Topic, Repeatable | Lists},
	protocol.ReqGetBrokerMemberGroup:          {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetKvlistByNamespace:          {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetNamesrvConfig:              {admission.View, admission.Cluster, Repeatable},

	// Refused with a reason.
	protocol.ReqUpdateAndCreateStaticTopic:  {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqSetCommitlogReadMode:        {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqSwitchTimerEngine:           {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqCheckRocksdbCqWriteProgress: {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqExportRocksdbConfigToJson:   {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqPopRollback:                 {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqResetMasterFlushOffset:      {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqAddBroker:                   {admission.Operate, admission.Cluster, NeedsClient},
	protocol.ReqRemoveBroker:                {admission.Operate, admission.Cluster, NeedsClient},

	// Not served. Like all reads they are repeatable, so a change of leader does not close the connection.
	protocol.ReqQueryBrokerOffset:           {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetTopicConfigList:          {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetTopicNameList:            {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetAllDelayOffset:           {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetClientConfig:             {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetBrokerClusterAclInfo:     {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetBrokerClusterAclConfig:   {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetTimerCheckPoint:          {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetTimerMetrics:             {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetConsumerStatusFromClient: {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetBrokerEpochCache:         {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetControllerConfig:         {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetBrokerLiteInfo:           {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetParentTopicInfo:          {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetLiteTopicInfo:            {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetLiteClientInfo:           {admission.View, admission.Cluster, Repeatable},
	protocol.ReqGetLiteGroupInfo:            {admission.View, admission.Cluster, Repeatable},
}

// RuleOf returns the rule of a request code, or the zero Rule if the code is unknown.
func RuleOf(code int32) Rule { return rules[code] }

// TableSize is the length of an array in which sends and pulls can look up their codes, which is faster than a map.
const TableSize = 512

var lowCodeFlags = func() (flags [TableSize]Flags) {
	for code := range flags {
		flags[code] = flagsInTable(int32(code))
	}
	return flags
}()

// Has reports whether a request code has a flag.
func Has(code int32, flag Flags) bool {
	if uint32(code) < TableSize {
		return lowCodeFlags[code]&flag != 0
	}
	return flagsInTable(code)&flag != 0
}

func flagsInTable(code int32) Flags {
	if rule, ok := rules[code]; ok {
		return rule.Flags
	}
	return NeedsClient // the leader may run a newer release, in which the code changes something
}
