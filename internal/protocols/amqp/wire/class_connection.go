package wire

// ConnectionStart is the server's first method.
type ConnectionStart struct {
	VersionMajor     uint8
	VersionMinor     uint8
	ServerProperties Table
	Mechanisms       string // separated by spaces
	Locales          string // separated by spaces
}

func (*ConnectionStart) ID() MethodID { return IDConnectionStart }

func (m *ConnectionStart) fields(c *codec) {
	c.uint8(&m.VersionMajor)
	c.uint8(&m.VersionMinor)
	c.table(&m.ServerProperties)
	c.longString(&m.Mechanisms)
	c.longString(&m.Locales)
}

// ConnectionStartOK chooses a mechanism of authentication, and has its first response.
type ConnectionStartOK struct {
	ClientProperties Table
	Mechanism        string
	Response         string
	Locale           string
}

func (*ConnectionStartOK) ID() MethodID { return IDConnectionStartOK }

func (m *ConnectionStartOK) fields(c *codec) {
	c.table(&m.ClientProperties)
	c.shortString(&m.Mechanism)
	c.longString(&m.Response)
	c.shortString(&m.Locale)
}

// ConnectionSecure is a further challenge of the mechanism.
type ConnectionSecure struct{ Challenge string }

func (*ConnectionSecure) ID() MethodID      { return IDConnectionSecure }
func (m *ConnectionSecure) fields(c *codec) { c.longString(&m.Challenge) }

// ConnectionSecureOK answers [ConnectionSecure].
type ConnectionSecureOK struct{ Response string }

func (*ConnectionSecureOK) ID() MethodID      { return IDConnectionSecureOK }
func (m *ConnectionSecureOK) fields(c *codec) { c.longString(&m.Response) }

// ConnectionTune proposes the limits of the connection.
type ConnectionTune struct {
	ChannelMax uint16 // 0 means no limit
	FrameMax   uint32 // bytes; 0 means no limit
	Heartbeat  uint16 // seconds; 0 means none
}

func (*ConnectionTune) ID() MethodID { return IDConnectionTune }

func (m *ConnectionTune) fields(c *codec) {
	c.uint16(&m.ChannelMax)
	c.uint32(&m.FrameMax)
	c.uint16(&m.Heartbeat)
}

// ConnectionTuneOK has the limits that the client chose.
type ConnectionTuneOK struct {
	ChannelMax uint16
	FrameMax   uint32
	Heartbeat  uint16
}

func (*ConnectionTuneOK) ID() MethodID { return IDConnectionTuneOK }

func (m *ConnectionTuneOK) fields(c *codec) {
	c.uint16(&m.ChannelMax)
	c.uint32(&m.FrameMax)
	c.uint16(&m.Heartbeat)
}

// ConnectionOpen chooses a virtual host.
type ConnectionOpen struct{ VirtualHost string }

func (*ConnectionOpen) ID() MethodID { return IDConnectionOpen }

func (m *ConnectionOpen) fields(c *codec) {
	c.shortString(&m.VirtualHost)
	c.shortString(new(string)) // reserved
	c.bits(new(bool))          // reserved
}

// ConnectionOpenOK answers [ConnectionOpen].
type ConnectionOpenOK struct{}

func (*ConnectionOpenOK) ID() MethodID    { return IDConnectionOpenOK }
func (*ConnectionOpenOK) fields(c *codec) { c.shortString(new(string)) } // reserved

// ConnectionClose ends the connection. Either side sends it.
type ConnectionClose struct {
	Code   Code
	Text   string
	Method MethodID // the method that failed, or 0
}

func (*ConnectionClose) ID() MethodID { return IDConnectionClose }

func (m *ConnectionClose) fields(c *codec) {
	c.code(&m.Code)
	c.shortString(&m.Text)
	c.methodID(&m.Method)
}

// ConnectionCloseOK answers [ConnectionClose].
type ConnectionCloseOK struct{}

func (*ConnectionCloseOK) ID() MethodID  { return IDConnectionCloseOK }
func (*ConnectionCloseOK) fields(*codec) {}

// ConnectionBlocked says that the server has stopped accepting messages.
type ConnectionBlocked struct{ Reason string }

func (*ConnectionBlocked) ID() MethodID      { return IDConnectionBlocked }
func (m *ConnectionBlocked) fields(c *codec) { c.shortString(&m.Reason) }

// ConnectionUnblocked says that the server accepts messages again.
type ConnectionUnblocked struct{}

func (*ConnectionUnblocked) ID() MethodID  { return IDConnectionUnblocked }
func (*ConnectionUnblocked) fields(*codec) {}

// ConnectionUpdateSecret replaces a credential that expires.
type ConnectionUpdateSecret struct {
	NewSecret string
	Reason    string
}

func (*ConnectionUpdateSecret) ID() MethodID { return IDConnectionUpdateSecret }

func (m *ConnectionUpdateSecret) fields(c *codec) {
	c.longString(&m.NewSecret)
	c.shortString(&m.Reason)
}

// ConnectionUpdateSecretOK answers [ConnectionUpdateSecret].
type ConnectionUpdateSecretOK struct{}

func (*ConnectionUpdateSecretOK) ID() MethodID  { return IDConnectionUpdateSecretOK }
func (*ConnectionUpdateSecretOK) fields(*codec) {}
