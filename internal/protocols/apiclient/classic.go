package apiclient

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"net/http"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// maxAnswer bounds the frame that carries a response.
const maxAnswer = 64 << 20

// ClassicError reports that a server has refused the classic request that wraps an API request.
type ClassicError struct {
	Code   int32 // the response code
	Remark string
	Detail string // see protocol.FieldDetail
}

func (e *ClassicError) Error() string {
	return fmt.Sprintf("%s (%d): %s", protocol.RespName(e.Code), e.Code, e.Remark)
}

// classicTransport sends each request in a CALL_API frame, on a new connection.
type classicTransport struct {
	dial        secrecy.Dial
	dialTimeout time.Duration
	tls         *tls.Config
	credentials protocol.Credentials
}

func (c *Client) credentials() protocol.Credentials {
	if c.AccessKey != "" {
		return protocol.Credentials{AccessKey: c.AccessKey, SecretKey: c.SecretKey, SecurityToken: protocol.EnforceKey}
	}
	return protocol.Credentials{SecurityToken: c.Token}
}

// RoundTrip implements http.RoundTripper.
func (t classicTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	var request bytes.Buffer
	if err := r.Write(&request); err != nil {
		return nil, err
	}
	conn, err := remoting.Dial(r.Context(), r.URL.Host, remoting.ClientOptions{Timeout: 2 * t.dialTimeout, MaxFrame: maxAnswer, Dial: t.dial, TLS: t.tls})
	if err != nil {
		return nil, err
	}
	defer func() {
		conn.Close()
		<-conn.Done()
	}()
	cmd := &protocol.Command{Code: protocol.ReqCallApi, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Body: request.Bytes()}
	t.credentials.Sign(cmd)
	answer, err := conn.Call(r.Context(), cmd)
	if err != nil {
		return nil, err
	}
	if answer.Code != protocol.RespSuccess {
		detail, _ := answer.Ext.Get(protocol.FieldDetail)
		return nil, &ClassicError{answer.Code, answer.Remark, string(detail)}
	}
	return http.ReadResponse(bufio.NewReader(bytes.NewReader(answer.Body)), r)
}
