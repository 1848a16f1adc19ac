package raftlog

// Buffer returns memory for a frame of the message. It is reused after [Message.Release] or, if the message is from [ParseHeader], after Step and Pump.
// Otherwise every replicated byte would be garbage once for each follower.
func (m *Message) Buffer(size int) []byte { return m.lent.Take(size) }

// Release says that nobody reads the frames any more, also not through a copy of the message. It is optional.
func (m *Message) Release() {
	m.lent.Release()
	m.Frames = nil
}
