package democmd

import (
	"fmt"
	"net"

	"github.com/metaqio/metaq/internal/daemon"
)

const usualAddress = "127.0.0.1:9876"

// protocol has a port of its own.
type protocol struct {
	listener string // of the nodes
	clients  string
	usual    string // address
}

var protocols = []protocol{
	{daemon.ListenerKafka, "Kafka's clients", "127.0.0.1:9092"},
	{daemon.ListenerAMQP, "RabbitMQ's clients", "127.0.0.1:5672"},
	{daemon.ListenerSTOMP, "STOMP clients", "127.0.0.1:61613"},
}

// listen takes the protocol's usual port if that is wanted and free, and otherwise any. It also returns the sentence that names the port.
func (p protocol) listen(wantUsual bool) (_ net.Listener, sentence string, _ error) {
	because := ""
	if wantUsual {
		if l, err := net.Listen("tcp", p.usual); err == nil {
			return l, fmt.Sprintf("%s use %s.", p.clients, l.Addr()), nil
		}
		because = ", because another program has " + p.usual
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	return l, fmt.Sprintf("%s use %s%s.", p.clients, l.Addr(), because), nil
}
