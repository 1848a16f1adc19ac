package kafkatest

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// patience ends a request that hangs.
const patience = time.Minute

// Conn is a connection to one node. It belongs to one goroutine.
type Conn struct {
	net.Conn
	// Versions has the newest version of each request that the server has.
	Versions map[kmsg.Key]int16

	correlation int32
}

// Dial connects to a node.
func Dial(address string) (*Conn, error) {
	c, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return nil, err
	}
	return Open(c)
}

// Open negotiates the API versions. After an error the connection is closed.
func Open(raw net.Conn) (*Conn, error) {
	c := &Conn{Conn: raw, Versions: map[kmsg.Key]int16{}}
	answer, err := Do[*kmsg.ApiVersionsResponse](c, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		raw.Close()
		return nil, err
	}
	for _, k := range answer.ApiKeys {
		c.Versions[kmsg.Key(k.ApiKey)] = k.MaxVersion
	}
	return c, nil
}

// Do sends a request and returns its response. A request with version 0 is sent in the newest version that has its fields.
func Do[R kmsg.Response](c *Conn, request kmsg.Request) (response R, _ error) {
	if err := c.Send(request); err != nil {
		return response, err
	}
	answer, err := c.Receive(request)
	response, _ = answer.(R)
	return response, err
}

// Send writes a request, and does not wait for its response.
func (c *Conn) Send(request kmsg.Request) error {
	if request.GetVersion() == 0 {
		request.SetVersion(c.newest(request))
	}
	c.correlation++
	c.SetDeadline(time.Now().Add(patience))
	_, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("kafkatest")).AppendRequest(nil, request, c.correlation))
	return err
}

// newest returns the newest version of a request. Produce and Fetch have the names of topics only up to version 12.
func (c *Conn) newest(request kmsg.Request) int16 {
	version, named := c.Versions[kmsg.Key(request.Key())], false
	switch r := request.(type) {
	case *kmsg.ProduceRequest:
		named = len(r.Topics) > 0 && r.Topics[0].Topic != ""
	case *kmsg.FetchRequest:
		named = len(r.Topics) > 0 && r.Topics[0].Topic != ""
	}
	if named {
		return min(version, 12)
	}
	return version
}

// Receive reads the next response, and decodes it as the response to the given request.
func (c *Conn) Receive(request kmsg.Request) (kmsg.Response, error) {
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	response, head := request.ResponseKind(), 4
	if response.IsFlexible() && kmsg.Key(request.Key()) != kmsg.ApiVersions {
		head++
	}
	return response, response.ReadFrom(frame[min(head, len(frame)):])
}

// Join sends a JoinGroup request, and repeats it with the ID that the server offers to a new member.
func (c *Conn) Join(request *kmsg.JoinGroupRequest) (*kmsg.JoinGroupResponse, error) {
	const memberIDRequired = 79
	answer, err := Do[*kmsg.JoinGroupResponse](c, request)
	if err != nil || answer.ErrorCode != memberIDRequired {
		return answer, err
	}
	again := *request
	again.MemberID = answer.MemberID
	return Do[*kmsg.JoinGroupResponse](c, &again)
}

// SignIn authenticates by SASL PLAIN.
func (c *Conn) SignIn(user, secret string) error {
	if _, err := Do[*kmsg.SASLHandshakeResponse](c, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}); err != nil {
		return err
	}
	answer, err := Do[*kmsg.SASLAuthenticateResponse](c, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + secret)})
	if err == nil && answer.ErrorCode != 0 {
		err = fmt.Errorf("sign in: code %d: %s", answer.ErrorCode, Text(answer.ErrorMessage))
	}
	return err
}

// Text returns the value of a nullable string, or "" for null.
func Text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
