package frame

// The commands of clients.
const (
	Connect     = "CONNECT"
	Stomp       = "STOMP"
	Send        = "SEND"
	Subscribe   = "SUBSCRIBE"
	Unsubscribe = "UNSUBSCRIBE"
	Ack         = "ACK"
	Nack        = "NACK"
	Begin       = "BEGIN"
	Commit      = "COMMIT"
	Abort       = "ABORT"
	Disconnect  = "DISCONNECT"
)

// ClientCommands lists the commands of clients.
var ClientCommands = []string{Connect, Stomp, Send, Subscribe, Unsubscribe, Ack, Nack, Begin, Commit, Abort, Disconnect}

// The commands of servers.
const (
	Connected = "CONNECTED"
	Message   = "MESSAGE"
	Receipt   = "RECEIPT"
	Error     = "ERROR"
)

const contentLength = "content-length"

// Frame is a command with its headers and body.
type Frame struct {
	Command string
	Headers []Header // in the order of the wire
	Body    []byte
}

// Header is a name and a value, both without escapes.
type Header struct{ Name, Value string }

// Get returns the value of the first header with this name. Names are case-sensitive.
func (f *Frame) Get(name string) (value string, found bool) {
	for _, h := range f.Headers {
		if h.Name == name {
			return h.Value, true
		}
	}
	return "", false
}
