package wire

// ExchangeDeclare creates an exchange, or checks an existing one.
type ExchangeDeclare struct {
	Exchange   string
	Type       string
	Passive    bool
	Durable    bool
	AutoDelete bool
	Internal   bool
	NoWait     bool
	Arguments  Table
}

func (*ExchangeDeclare) ID() MethodID { return IDExchangeDeclare }

func (m *ExchangeDeclare) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Exchange)
	c.shortString(&m.Type)
	c.bits(&m.Passive, &m.Durable, &m.AutoDelete, &m.Internal, &m.NoWait)
	c.table(&m.Arguments)
}

// ExchangeDeclareOK answers [ExchangeDeclare].
type ExchangeDeclareOK struct{}

func (*ExchangeDeclareOK) ID() MethodID  { return IDExchangeDeclareOK }
func (*ExchangeDeclareOK) fields(*codec) {}

// ExchangeDelete deletes an exchange.
type ExchangeDelete struct {
	Exchange string
	IfUnused bool
	NoWait   bool
}

func (*ExchangeDelete) ID() MethodID { return IDExchangeDelete }

func (m *ExchangeDelete) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Exchange)
	c.bits(&m.IfUnused, &m.NoWait)
}

// ExchangeDeleteOK answers [ExchangeDelete].
type ExchangeDeleteOK struct{}

func (*ExchangeDeleteOK) ID() MethodID  { return IDExchangeDeleteOK }
func (*ExchangeDeleteOK) fields(*codec) {}

// ExchangeBind routes messages from one exchange to another.
type ExchangeBind struct {
	Destination string
	Source      string
	RoutingKey  string
	NoWait      bool
	Arguments   Table
}

func (*ExchangeBind) ID() MethodID { return IDExchangeBind }

func (m *ExchangeBind) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Destination)
	c.shortString(&m.Source)
	c.shortString(&m.RoutingKey)
	c.bits(&m.NoWait)
	c.table(&m.Arguments)
}

// ExchangeBindOK answers [ExchangeBind].
type ExchangeBindOK struct{}

func (*ExchangeBindOK) ID() MethodID  { return IDExchangeBindOK }
func (*ExchangeBindOK) fields(*codec) {}

// ExchangeUnbind removes a binding between exchanges.
type ExchangeUnbind struct {
	Destination string
	Source      string
	RoutingKey  string
	NoWait      bool
	Arguments   Table
}

func (*ExchangeUnbind) ID() MethodID { return IDExchangeUnbind }

func (m *ExchangeUnbind) fields(c *codec) {
	c.ticket()
	c.shortString(&m.Destination)
	c.shortString(&m.Source)
	c.shortString(&m.RoutingKey)
	c.bits(&m.NoWait)
	c.table(&m.Arguments)
}

// ExchangeUnbindOK answers [ExchangeUnbind].
type ExchangeUnbindOK struct{}

func (*ExchangeUnbindOK) ID() MethodID  { return IDExchangeUnbindOK }
func (*ExchangeUnbindOK) fields(*codec) {}
