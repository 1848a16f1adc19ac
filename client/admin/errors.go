package admin

import (
	"errors"
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// ErrNotThere means that a topic, group or message does not exist. Test for it with errors.Is.
var ErrNotThere = errors.New("does not exist")

// Error is an error response from a server.
type Error struct {
	Request int32  // the protocol's code for the type of the failed request
	Server  string // address of the server that was asked
	Code    int32  // response code
	Remark  string // the server's error text

	detail string // MetaQ's sub-code of Code, such as protocol.DetailNoLeader
}

// Error returns the name and number of the response code, and the remark.
func (e *Error) Error() string {
	text := fmt.Sprintf("%s (%d)", protocol.RespName(e.Code), e.Code)
	if e.Remark != "" {
		text += ": " + e.Remark
	}
	return fmt.Sprintf("%s (asked %s for %s)", text, e.Server, protocol.ReqName(e.Request))
}

// Is reports whether target is ErrNotThere and the response code means that something does not exist.
func (e *Error) Is(target error) bool {
	return target == ErrNotThere && (e.Code == protocol.RespTopicNotExist || e.Code == protocol.RespSubscriptionGroupNotExist)
}

// hasResponseCode reports whether err is an error response with one of the codes.
func hasResponseCode(err error, codes ...int32) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && slices.Contains(codes, e.Code)
}
