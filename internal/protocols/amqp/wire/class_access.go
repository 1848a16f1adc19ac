package wire

// AccessRequest comes from clients of AMQP 0-8. RabbitMQ ignores its fields.
type AccessRequest struct {
	Realm     string
	Exclusive bool
	Passive   bool
	Active    bool
	Write     bool
	Read      bool
}

func (*AccessRequest) ID() MethodID { return IDAccessRequest }

func (m *AccessRequest) fields(c *codec) {
	c.shortString(&m.Realm)
	c.bits(&m.Exclusive, &m.Passive, &m.Active, &m.Write, &m.Read)
}

// AccessRequestOK answers [AccessRequest].
type AccessRequestOK struct {
	Ticket uint16 // RabbitMQ sends 1
}

func (*AccessRequestOK) ID() MethodID      { return IDAccessRequestOK }
func (m *AccessRequestOK) fields(c *codec) { c.uint16(&m.Ticket) }
