package stomp

import (
	"errors"
	"fmt"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
)

// problem is the content of an ERROR.
type problem struct {
	title, detail string
	keepsOpen     bool // the connection goes on
}

func (p *problem) Error() string { return p.title + ": " + p.detail }

// misspelt refuses one frame.
func misspelt(title, format string, args ...any) error {
	return &problem{title, fmt.Sprintf(format, args...), true}
}

// fatal ends the connection.
func fatal(title, format string, args ...any) error {
	return &problem{title, fmt.Sprintf(format, args...), false}
}

// problemOf returns what the client is told about an error. As in RabbitMQ, the title of a refusal is the name of AMQP's code.
func problemOf(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	e := mapping.ErrorOf(err, 0)
	return &problem{title: strings.ToLower(e.Code.String()), detail: e.Text}
}

func (p *problem) frame(further ...frame.Header) *frame.Frame {
	headers := []frame.Header{header("message", p.title), header("content-type", "text/plain"), header("version", frame.Supported)}
	return &frame.Frame{Command: frame.Error, Headers: append(headers, further...), Body: []byte(strings.ToValidUTF8(p.detail, "?") + "\n")}
}

func header(name, value string) frame.Header { return frame.Header{Name: name, Value: value} }

// receipt has the header by which a RECEIPT or an ERROR names a frame, or nothing if the client has not asked for that.
type receipt []frame.Header

func receiptFor(id string, wanted bool) receipt {
	if !wanted {
		return nil
	}
	return receipt{header("receipt-id", strings.Clone(id))} // it must not keep the other headers in memory
}
