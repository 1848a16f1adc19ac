package protocol

// A Connection is one connection of a client.
type Connection struct {
	ClientAddr string `json:"clientAddr"` // ip:port
	ClientId   string `json:"clientId"`
	Language   string `json:"language"`
	Version    int32  `json:"version"`
	Origin
}

// Origin is MetaQ's addition for a client of another protocol. Apache's tools pass over it.
type Origin struct {
	Protocol string `json:"protocol,omitempty"`
	Release  string `json:"release,omitempty"` // the client's own version, such as 1.0.8
}

// ConsumerConnection is the body of GET_CONSUMER_CONNECTION_LIST (203).
type ConsumerConnection struct {
	ConnectionSet     []Connection                `json:"connectionSet"`
	ConsumeFromWhere  ConsumeFromWhere            `json:"consumeFromWhere,omitempty"`
	ConsumeType       ConsumeType                 `json:"consumeType,omitempty"`
	MessageModel      MessageModel                `json:"messageModel,omitempty"`
	SubscriptionTable map[string]SubscriptionData `json:"subscriptionTable"` // by topic
	// Conflicts is ours, and passed over by Apache's tools: what the members do not agree on, in sentences.
	Conflicts []string `json:"conflicts,omitempty"`
}

// ProducerConnection is the body of GET_PRODUCER_CONNECTION_LIST (204).
type ProducerConnection struct {
	ConnectionSet []Connection `json:"connectionSet"`
}

// ProducerTableInfo is the body of GET_ALL_PRODUCER_INFO (328): producers by group.
type ProducerTableInfo struct {
	Data map[string][]ProducerInfo `json:"data"`
}

// ProducerInfo is one producer.
type ProducerInfo struct {
	ClientId            string `json:"clientId"`
	Language            string `json:"language"`
	LastUpdateTimestamp int64  `json:"lastUpdateTimestamp"` // ms
	RemoteIP            string `json:"remoteIP"`            // with its port
	Version             int32  `json:"version"`
	Origin
}

// TopicStatsTable is the body of GET_TOPIC_STATS_INFO (202).
type TopicStatsTable struct {
	OffsetTable map[MessageQueue]TopicOffset `json:"offsetTable"`
	TopicPutTps float64                      `json:"topicPutTps"`
}

// TopicOffset has the offset range of a queue, and the time of its newest message.
type TopicOffset struct {
	LastUpdateTimestamp int64 `json:"lastUpdateTimestamp"` // ms
	MaxOffset           int64 `json:"maxOffset"`
	MinOffset           int64 `json:"minOffset"`
}

// ConsumeStats is the body of GET_CONSUME_STATS (208).
type ConsumeStats struct {
	ConsumeTps  float64                        `json:"consumeTps"`
	OffsetTable map[MessageQueue]OffsetWrapper `json:"offsetTable"`
}

// OffsetWrapper tells where a group stands in a queue.
type OffsetWrapper struct {
	BrokerOffset   int64 `json:"brokerOffset"`
	ConsumerOffset int64 `json:"consumerOffset"`
	LastTimestamp  int64 `json:"lastTimestamp"` // store time of the last consumed message, ms
	PullOffset     int64 `json:"pullOffset"`
	// CommittedAhead is MetaQ's: the committed offset minus ConsumerOffset, which is BrokerOffset minus the lag. Unacknowledged pops make it positive,
	// and messages that retention has deleted negative.
	CommittedAhead int64 `json:"committedAhead,omitempty"`
}

// Committed is the offset that the group has committed.
func (o OffsetWrapper) Committed() int64 { return o.ConsumerOffset + o.CommittedAhead }

// ConsumeStatsList is the body of GET_BROKER_CONSUME_STATS (317): a map with one group in each element.
type ConsumeStatsList struct {
	BrokerAddr        string                      `json:"brokerAddr,omitempty"`
	ConsumeStatsList  []map[string][]ConsumeStats `json:"consumeStatsList"`
	TotalDiff         int64                       `json:"totalDiff"`
	TotalInflightDiff int64                       `json:"totalInflightDiff"`
}

// QuerySubscriptionResponse is the body of QUERY_SUBSCRIPTION_BY_CONSUMER (345).
type QuerySubscriptionResponse struct {
	Group            string            `json:"group"`
	SubscriptionData *SubscriptionData `json:"subscriptionData"`
	Topic            string            `json:"topic,omitempty"`
}

// QueryConsumeTimeSpanBody is the body of QUERY_CONSUME_TIME_SPAN (303).
type QueryConsumeTimeSpanBody struct {
	ConsumeTimeSpanSet []QueueTimeSpan `json:"consumeTimeSpanSet"`
}

// QueueTimeSpan tells the times of a queue's messages. Times are in ms, and again as
// text.
type QueueTimeSpan struct {
	ConsumeTimeStamp    int64        `json:"consumeTimeStamp"`
	ConsumeTimeStampStr string       `json:"consumeTimeStampStr,omitempty"`
	DelayTime           int64        `json:"delayTime"`
	MaxTimeStamp        int64        `json:"maxTimeStamp"`
	MaxTimeStampStr     string       `json:"maxTimeStampStr,omitempty"`
	MessageQueue        MessageQueue `json:"messageQueue"`
	MinTimeStamp        int64        `json:"minTimeStamp"`
	MinTimeStampStr     string       `json:"minTimeStampStr,omitempty"`
}

// QueryConsumeQueueResponse is the body of QUERY_CONSUME_QUEUE (321).
type QueryConsumeQueueResponse struct {
	FilterData       string             `json:"filterData,omitempty"`
	MaxQueueIndex    int64              `json:"maxQueueIndex"`
	MinQueueIndex    int64              `json:"minQueueIndex"`
	QueueData        []ConsumeQueueData `json:"queueData"`
	SubscriptionData *SubscriptionData  `json:"subscriptionData"`
}

// ConsumeQueueData is one entry of a queue's index.
type ConsumeQueueData struct {
	BitMap         string `json:"bitMap,omitempty"`
	Eval           bool   `json:"eval"`
	ExtendDataJson string `json:"extendDataJson,omitempty"`
	Msg            string `json:"msg,omitempty"`
	PhysicOffset   int64  `json:"physicOffset"`
	PhysicSize     int32  `json:"physicSize"`
	TagsCode       int64  `json:"tagsCode"`
}

// BrokerStatsData is the body of VIEW_BROKER_STATS_DATA (315).
type BrokerStatsData struct {
	StatsDay    BrokerStatsItem `json:"statsDay"`
	StatsHour   BrokerStatsItem `json:"statsHour"`
	StatsMinute BrokerStatsItem `json:"statsMinute"`
}

// BrokerStatsItem sums a statistic up.
type BrokerStatsItem struct {
	Avgpt float64 `json:"avgpt"` // average value of an event
	Sum   int64   `json:"sum"`
	Tps   float64 `json:"tps"`
}

// HARuntimeInfo is the body of GET_BROKER_HA_STATUS (907).
type HARuntimeInfo struct {
	HaClientRuntimeInfo      HAClientInfo       `json:"haClientRuntimeInfo"`
	HaConnectionInfo         []HAConnectionInfo `json:"haConnectionInfo"`
	InSyncSlaveNums          int32              `json:"inSyncSlaveNums"`
	Master                   bool               `json:"master"`
	MasterCommitLogMaxOffset int64              `json:"masterCommitLogMaxOffset"`
}

// HAClientInfo is what a slave knows of its master. Times are in ms.
type HAClientInfo struct {
	LastReadTimestamp       int64  `json:"lastReadTimestamp"`
	LastWriteTimestamp      int64  `json:"lastWriteTimestamp"`
	MasterAddr              string `json:"masterAddr,omitempty"`
	MasterFlushOffset       int64  `json:"masterFlushOffset"`
	MaxOffset               int64  `json:"maxOffset"`
	TransferredByteInSecond int64  `json:"transferredByteInSecond"`
}

// HAConnectionInfo is what a master knows of a slave.
type HAConnectionInfo struct {
	Addr                    string `json:"addr"`
	Diff                    int64  `json:"diff"` // bytes behind
	InSync                  bool   `json:"inSync"`
	SlaveAckOffset          int64  `json:"slaveAckOffset"`
	TransferFromWhere       int64  `json:"transferFromWhere"`
	TransferredByteInSecond int64  `json:"transferredByteInSecond"`
}

// Setting is an item of the answer to DESCRIBE_SETTINGS.
type Setting struct {
	Name   string `json:"name"`
	Source string `json:"source"` // where the value comes from, in words
	Value  string `json:"value"`
}
