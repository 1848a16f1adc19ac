package grpcapi

import (
	"context"
	"errors"
	"fmt"
	"strings"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// statusOK is shared by all responses, and never changed.
var statusOK = &v2.Status{Code: v2.Code_OK, Message: "OK"}

// statusError is a request that cannot be translated for the gateway.
type statusError struct {
	code v2.Code
	text string
}

func (e *statusError) Error() string { return e.text }

func refuse(code v2.Code, format string, args ...any) error {
	return &statusError{code, fmt.Sprintf(format, args...)}
}

// codeOfReason has the code of each reason of the broker.
var codeOfReason = [refusal.Reasons]v2.Code{
	refusal.Internal:          v2.Code_INTERNAL_SERVER_ERROR,
	refusal.InvalidName:       v2.Code_ILLEGAL_TOPIC,
	refusal.TopicNotFound:     v2.Code_TOPIC_NOT_FOUND,
	refusal.TopicForbidden:    v2.Code_ILLEGAL_TOPIC,
	refusal.GroupNotFound:     v2.Code_CONSUMER_GROUP_NOT_FOUND,
	refusal.NoPermission:      v2.Code_FORBIDDEN,
	refusal.InvalidQueue:      v2.Code_BAD_REQUEST,
	refusal.InvalidParameter:  v2.Code_BAD_REQUEST,
	refusal.MessageIllegal:    v2.Code_BAD_REQUEST,
	refusal.NotSubscribed:     v2.Code_PRECONDITION_FAILED,
	refusal.SubscriptionStale: v2.Code_PRECONDITION_FAILED,
	refusal.BadExpression:     v2.Code_ILLEGAL_FILTER_EXPRESSION,
	refusal.NoFilter:          v2.Code_ILLEGAL_FILTER_EXPRESSION,
	refusal.NoOffset:          v2.Code_OFFSET_NOT_FOUND,
	refusal.NotOnline:         v2.Code_NOT_FOUND,
	refusal.NoMessage:         v2.Code_MESSAGE_NOT_FOUND,
	refusal.Busy:              v2.Code_TOO_MANY_REQUESTS,
	refusal.Unavailable:       v2.Code_HA_NOT_AVAILABLE,
	refusal.NoTransaction:     v2.Code_INVALID_TRANSACTION_ID,
	refusal.IllegalOperation:  v2.Code_BAD_REQUEST,
	refusal.NotLeading:        v2.Code_HA_NOT_AVAILABLE,
	refusal.Unsupported:       v2.Code_UNSUPPORTED,
	refusal.ReplyFailed:       v2.Code_INTERNAL_SERVER_ERROR,
	refusal.ClientSilent:      v2.Code_PROXY_TIMEOUT,
	refusal.BadReceipt:        v2.Code_INVALID_RECEIPT_HANDLE,
	refusal.Unauthenticated:   v2.Code_UNAUTHORIZED,
	refusal.NotFound:          v2.Code_NOT_FOUND,
	refusal.Conflict:          v2.Code_PRECONDITION_FAILED,
	refusal.Throttled:         v2.Code_TOO_MANY_REQUESTS,
}

// codeOfDetail has the details with a code of their own.
var codeOfDetail = map[refusal.Detail]v2.Code{
	refusal.WrongType: v2.Code_MESSAGE_PROPERTY_CONFLICT_WITH_TYPE,
	refusal.LiteName:  v2.Code_ILLEGAL_LITE_TOPIC,
	refusal.LiteQuota: v2.Code_LITE_SUBSCRIPTION_QUOTA_EXCEEDED,

	refusal.AmbiguousTag: v2.Code_ILLEGAL_MESSAGE_TAG,
}

// statusOf maps an error to the protocol's status. No other function does so.
func statusOf(err error) *v2.Status {
	if err == nil {
		return statusOK
	}
	if e, ok := errors.AsType[*statusError](err); ok {
		return &v2.Status{Code: e.code, Message: validText(e.text)}
	}
	e := refusal.Of(err)
	code := codeOfReason[e.Reason]
	switch {
	case refusal.OutcomeUnknown(err), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		code = v2.Code_PROXY_TIMEOUT
	case codeOfDetail[e.Detail] != 0:
		code = codeOfDetail[e.Detail]
	case e.Setting == "max-light-queues":
		code = v2.Code_LITE_TOPIC_QUOTA_EXCEEDED
	case e.Setting == "max-delay":
		code = v2.Code_ILLEGAL_DELIVERY_TIME
	case e.Reason == refusal.Internal && e.Setting != "": // a limit that waiting does not lift
		code = v2.Code_FORBIDDEN
	}
	text := e.Text
	if e.Next != "" {
		text = strings.TrimSuffix(text, ".") + ". " + e.Next
	}
	return &v2.Status{Code: code, Message: validText(text)}
}

// olderCodes replaces the codes that the stubs of the published Rust client lack. That client panics on an unknown code.
var olderCodes = map[v2.Code]v2.Code{
	v2.Code_MESSAGE_BODY_EMPTY:               v2.Code_MESSAGE_CORRUPTED,
	v2.Code_ILLEGAL_POLLING_TIME:             v2.Code_BAD_REQUEST,
	v2.Code_ILLEGAL_OFFSET:                   v2.Code_BAD_REQUEST,
	v2.Code_ILLEGAL_LITE_TOPIC:               v2.Code_BAD_REQUEST,
	v2.Code_OFFSET_NOT_FOUND:                 v2.Code_NOT_FOUND,
	v2.Code_LITE_TOPIC_QUOTA_EXCEEDED:        v2.Code_TOO_MANY_REQUESTS,
	v2.Code_LITE_SUBSCRIPTION_QUOTA_EXCEEDED: v2.Code_TOO_MANY_REQUESTS,
}

// status is statusOf for the client of a call. The call may be the zero value.
func (c call) status(err error) *v2.Status {
	s := statusOf(err)
	if err != nil && c.client != nil && c.language == languageRust {
		if older, ok := olderCodes[s.GetCode()]; ok {
			s.Code = older
		}
	}
	return s
}

// commonStatus returns the status of a response with entries.
func commonStatus[E interface{ GetStatus() *v2.Status }](entries []E) *v2.Status {
	for _, e := range entries[1:] {
		if e.GetStatus().GetCode() != entries[0].GetStatus().GetCode() {
			return &v2.Status{Code: v2.Code_MULTIPLE_RESULTS, Message: "the entries have different results"}
		}
	}
	return entries[0].GetStatus()
}
