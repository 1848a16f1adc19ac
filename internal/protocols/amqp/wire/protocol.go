package wire

// ProtocolHeader is what a client sends first. A server that does not accept the client's header sends this one, and closes the connection.
const ProtocolHeader = "AMQP\x00\x00\x09\x01"

// protocolHeader09 announces AMQP 0-9, which RabbitMQ serves with the same methods.
const protocolHeader09 = "AMQP\x01\x01\x00\x09"

// IsProtocolHeader reports whether b, the first 8 bytes from a client, asks for this protocol.
func IsProtocolHeader(b []byte) bool {
	return string(b) == ProtocolHeader || string(b) == protocolHeader09
}
