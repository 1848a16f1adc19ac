package wire

// QueueDeclare creates a queue, or checks an existing one.
type QueueDeclare struct {
	Queue      string // if empty, the server chooses a name
	Passive    bool
	Durable    bool
	Exclusive  bool
	AutoDelete bool
	NoWait     bool
	Arguments  Table
}

func (*QueueDeclare) ID() MethodID { return IDQueueDeclare }

func (m *QueueDeclare) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.bits(&m.Passive, &m.Durable, &m.Exclusive, &m.AutoDelete, &m.NoWait)
	c.table(&m.Arguments)
}

// QueueDeclareOK answers [QueueDeclare].
type QueueDeclareOK struct {
	Queue         string
	MessageCount  uint32
	ConsumerCount uint32
}

func (*QueueDeclareOK) ID() MethodID { return IDQueueDeclareOK }

func (m *QueueDeclareOK) fields(c *codec) {
	c.shortString(&m.Queue)
	c.uint32(&m.MessageCount)
	c.uint32(&m.ConsumerCount)
}

// QueueBind routes messages from an exchange to a queue.
type QueueBind struct {
	Queue      string
	Exchange   string
	RoutingKey string
	NoWait     bool
	Arguments  Table
}

func (*QueueBind) ID() MethodID { return IDQueueBind }

func (m *QueueBind) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.shortString(&m.Exchange)
	c.shortString(&m.RoutingKey)
	c.bits(&m.NoWait)
	c.table(&m.Arguments)
}

// QueueBindOK answers [QueueBind].
type QueueBindOK struct{}

func (*QueueBindOK) ID() MethodID  { return IDQueueBindOK }
func (*QueueBindOK) fields(*codec) {}

// QueuePurge drops the messages that wait in a queue.
type QueuePurge struct {
	Queue  string
	NoWait bool
}

func (*QueuePurge) ID() MethodID { return IDQueuePurge }

func (m *QueuePurge) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.bits(&m.NoWait)
}

// QueuePurgeOK answers [QueuePurge].
type QueuePurgeOK struct{ MessageCount uint32 }

func (*QueuePurgeOK) ID() MethodID      { return IDQueuePurgeOK }
func (m *QueuePurgeOK) fields(c *codec) { c.uint32(&m.MessageCount) }

// QueueDelete deletes a queue.
type QueueDelete struct {
	Queue    string
	IfUnused bool
	IfEmpty  bool
	NoWait   bool
}

func (*QueueDelete) ID() MethodID { return IDQueueDelete }

func (m *QueueDelete) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.bits(&m.IfUnused, &m.IfEmpty, &m.NoWait)
}

// QueueDeleteOK answers [QueueDelete].
type QueueDeleteOK struct{ MessageCount uint32 }

func (*QueueDeleteOK) ID() MethodID      { return IDQueueDeleteOK }
func (m *QueueDeleteOK) fields(c *codec) { c.uint32(&m.MessageCount) }

// QueueUnbind removes a binding of a queue. It has no flag for no-wait.
type QueueUnbind struct {
	Queue      string
	Exchange   string
	RoutingKey string
	Arguments  Table
}

func (*QueueUnbind) ID() MethodID { return IDQueueUnbind }

func (m *QueueUnbind) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Queue)
	c.shortString(&m.Exchange)
	c.shortString(&m.RoutingKey)
	c.table(&m.Arguments)
}

// QueueUnbindOK answers [QueueUnbind].
type QueueUnbindOK struct{}

func (*QueueUnbindOK) ID() MethodID  { return IDQueueUnbindOK }
func (*QueueUnbindOK) fields(*codec) {}
