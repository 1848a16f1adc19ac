package wire

// BasicQos limits the deliveries that are not acknowledged yet.
type BasicQos struct {
	PrefetchSize  uint32
	PrefetchCount uint16
	Global        bool
}

func (*BasicQos) ID() MethodID { return IDBasicQos }

func (m *BasicQos) fields(c *codec) {
	c.uint32(&m.PrefetchSize)
	c.uint16(&m.PrefetchCount)
	c.bits(&m.Global)
}

// BasicQosOK answers [BasicQos].
type BasicQosOK struct{}

func (*BasicQosOK) ID() MethodID  { return IDBasicQosOK }
func (*BasicQosOK) fields(*codec) {}

// BasicConsume starts a consumer.
type BasicConsume struct {
	Queue       string
	ConsumerTag string // if empty, the server chooses a tag
	NoLocal     bool
	NoAck       bool
	Exclusive   bool
	NoWait      bool
	Arguments   Table
}

func (*BasicConsume) ID() MethodID { return IDBasicConsume }

func (m *BasicConsume) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.shortString(&m.ConsumerTag)
	c.bits(&m.NoLocal, &m.NoAck, &m.Exclusive, &m.NoWait)
	c.table(&m.Arguments)
}

// BasicConsumeOK answers [BasicConsume].
type BasicConsumeOK struct{ ConsumerTag string }

func (*BasicConsumeOK) ID() MethodID      { return IDBasicConsumeOK }
func (m *BasicConsumeOK) fields(c *codec) { c.shortString(&m.ConsumerTag) }

// BasicCancel ends a consumer. Either side sends it.
type BasicCancel struct {
	ConsumerTag string
	NoWait      bool
}

func (*BasicCancel) ID() MethodID { return IDBasicCancel }

func (m *BasicCancel) fields(c *codec) {
	c.shortString(&m.ConsumerTag)
	c.bits(&m.NoWait)
}

// BasicCancelOK answers [BasicCancel].
type BasicCancelOK struct{ ConsumerTag string }

func (*BasicCancelOK) ID() MethodID      { return IDBasicCancelOK }
func (m *BasicCancelOK) fields(c *codec) { c.shortString(&m.ConsumerTag) }

// BasicPublish sends a message to an exchange.
type BasicPublish struct {
	Exchange   string
	RoutingKey string
	Mandatory  bool
	Immediate  bool
}

func (*BasicPublish) ID() MethodID { return IDBasicPublish }

func (m *BasicPublish) fields(c *codec) {
	c.ticket()
	c.shortBytes(&m.Exchange)
	c.shortBytes(&m.RoutingKey)
	c.bits(&m.Mandatory, &m.Immediate)
}

// BasicReturn gives a mandatory message without a route back to its publisher.
type BasicReturn struct {
	Code       Code
	Text       string
	Exchange   string
	RoutingKey string
}

func (*BasicReturn) ID() MethodID { return IDBasicReturn }

func (m *BasicReturn) fields(c *codec) {
	c.code(&m.Code)
	c.shortBytes(&m.Text)
	c.shortBytes(&m.Exchange)
	c.shortBytes(&m.RoutingKey)
}

// BasicDeliver sends a message to a consumer.
type BasicDeliver struct {
	ConsumerTag string
	DeliveryTag uint64
	Redelivered bool
	Exchange    string
	RoutingKey  string
}

func (*BasicDeliver) ID() MethodID { return IDBasicDeliver }

func (m *BasicDeliver) fields(c *codec) {
	c.shortBytes(&m.ConsumerTag)
	c.uint64(&m.DeliveryTag)
	c.bits(&m.Redelivered)
	c.shortBytes(&m.Exchange)
	c.shortBytes(&m.RoutingKey)
}

// BasicGet asks for one message.
type BasicGet struct {
	Queue string
	NoAck bool
}

func (*BasicGet) ID() MethodID { return IDBasicGet }

func (m *BasicGet) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.bits(&m.NoAck)
}

// BasicGetOK answers [BasicGet] with a message.
type BasicGetOK struct {
	DeliveryTag  uint64
	Redelivered  bool
	Exchange     string
	RoutingKey   string
	MessageCount uint32
}

func (*BasicGetOK) ID() MethodID { return IDBasicGetOK }

func (m *BasicGetOK) fields(c *codec) {
	c.uint64(&m.DeliveryTag)
	c.bits(&m.Redelivered)
	c.shortBytes(&m.Exchange)
	c.shortBytes(&m.RoutingKey)
	c.uint32(&m.MessageCount)
}

// BasicGetEmpty answers [BasicGet] if the queue has no message.
type BasicGetEmpty struct{}

func (*BasicGetEmpty) ID() MethodID    { return IDBasicGetEmpty }
func (*BasicGetEmpty) fields(c *codec) { c.shortString(new(string)) } // reserved

// BasicAck acknowledges deliveries, or confirms published messages.
type BasicAck struct {
	DeliveryTag uint64
	Multiple    bool
}

func (*BasicAck) ID() MethodID { return IDBasicAck }

func (m *BasicAck) fields(c *codec) {
	c.uint64(&m.DeliveryTag)
	c.bits(&m.Multiple)
}

// BasicReject refuses one delivery.
type BasicReject struct {
	DeliveryTag uint64
	Requeue     bool
}

func (*BasicReject) ID() MethodID { return IDBasicReject }

func (m *BasicReject) fields(c *codec) {
	c.uint64(&m.DeliveryTag)
	c.bits(&m.Requeue)
}

// BasicRecoverAsync is [BasicRecover] without an answer.
type BasicRecoverAsync struct{ Requeue bool }

func (*BasicRecoverAsync) ID() MethodID      { return IDBasicRecoverAsync }
func (m *BasicRecoverAsync) fields(c *codec) { c.bits(&m.Requeue) }

// BasicRecover asks for all unacknowledged deliveries of the channel again.
type BasicRecover struct{ Requeue bool }

func (*BasicRecover) ID() MethodID      { return IDBasicRecover }
func (m *BasicRecover) fields(c *codec) { c.bits(&m.Requeue) }

// BasicRecoverOK answers [BasicRecover].
type BasicRecoverOK struct{}

func (*BasicRecoverOK) ID() MethodID  { return IDBasicRecoverOK }
func (*BasicRecoverOK) fields(*codec) {}

// BasicNack refuses deliveries, or says that published messages were not stored.
type BasicNack struct {
	DeliveryTag uint64
	Multiple    bool
	Requeue     bool
}

func (*BasicNack) ID() MethodID { return IDBasicNack }

func (m *BasicNack) fields(c *codec) {
	c.uint64(&m.DeliveryTag)
	c.bits(&m.Multiple, &m.Requeue)
}
