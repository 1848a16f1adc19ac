package wire

// ConfirmSelect makes the server confirm each message that the channel publishes.
type ConfirmSelect struct{ NoWait bool }

func (*ConfirmSelect) ID() MethodID      { return IDConfirmSelect }
func (m *ConfirmSelect) fields(c *codec) { c.bits(&m.NoWait) }

// ConfirmSelectOK answers [ConfirmSelect].
type ConfirmSelectOK struct{}

func (*ConfirmSelectOK) ID() MethodID  { return IDConfirmSelectOK }
func (*ConfirmSelectOK) fields(*codec) {}
