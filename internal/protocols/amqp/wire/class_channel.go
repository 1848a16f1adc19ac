package wire

// ChannelOpen opens the channel of its frame.
type ChannelOpen struct{}

func (*ChannelOpen) ID() MethodID    { return IDChannelOpen }
func (*ChannelOpen) fields(c *codec) { c.shortString(new(string)) } // reserved

// ChannelOpenOK answers [ChannelOpen].
type ChannelOpenOK struct{}

func (*ChannelOpenOK) ID() MethodID    { return IDChannelOpenOK }
func (*ChannelOpenOK) fields(c *codec) { c.longString(new(string)) } // reserved

// ChannelFlow asks the peer to pause or resume sending messages.
type ChannelFlow struct{ Active bool }

func (*ChannelFlow) ID() MethodID      { return IDChannelFlow }
func (m *ChannelFlow) fields(c *codec) { c.bits(&m.Active) }

// ChannelFlowOK answers [ChannelFlow].
type ChannelFlowOK struct{ Active bool }

func (*ChannelFlowOK) ID() MethodID      { return IDChannelFlowOK }
func (m *ChannelFlowOK) fields(c *codec) { c.bits(&m.Active) }

// ChannelClose ends a channel. Either side sends it.
type ChannelClose struct {
	Code   Code
	Text   string
	Method MethodID // the method that failed, or 0
}

func (*ChannelClose) ID() MethodID { return IDChannelClose }

func (m *ChannelClose) fields(c *codec) {
	c.code(&m.Code)
	c.shortString(&m.Text)
	c.methodID(&m.Method)
}

// ChannelCloseOK answers [ChannelClose].
type ChannelCloseOK struct{}

func (*ChannelCloseOK) ID() MethodID  { return IDChannelCloseOK }
func (*ChannelCloseOK) fields(*codec) {}
