package kafka

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

func refuse(c code.Code, format string, args ...any) error { return c.Explainf(format, args...) }

// A dialect has the codes that a kind of request uses for the broker's refusals. Clients decide by the code whether to repeat a request.
type dialect struct {
	denied, invalid, unavailable code.Code
	other                        map[refusal.Reason]code.Code
}

var (
	ofPartition = dialect{code.TopicAuthorizationFailed, code.InvalidRequest, code.NotLeaderOrFollower, map[refusal.Reason]code.Code{
		refusal.InvalidQueue: code.UnknownTopicOrPartition, refusal.IllegalOperation: code.PolicyViolation, refusal.NoTransaction: code.InvalidTxnState,
	}}
	ofMetadata = dialect{code.TopicAuthorizationFailed, code.InvalidTopic, code.LeaderNotAvailable, nil}
	ofTopic    = dialect{code.TopicAuthorizationFailed, code.InvalidConfig, code.RequestTimedOut, map[refusal.Reason]code.Code{
		refusal.Conflict: code.TopicAlreadyExists, refusal.InvalidQueue: code.InvalidPartitions,
	}}
	ofGroup = dialect{code.GroupAuthorizationFailed, code.InvalidGroupID, code.CoordinatorNotAvailable, map[refusal.Reason]code.Code{
		refusal.Conflict: code.InconsistentGroupProtocol,
	}}
	ofCluster = dialect{code.ClusterAuthorizationFailed, code.InvalidRequest, code.RequestTimedOut, nil}
)

var codesOfReasons = map[refusal.Reason]code.Code{
	refusal.InvalidName: code.InvalidTopic, refusal.TopicForbidden: code.InvalidTopic, refusal.TopicNotFound: code.UnknownTopicOrPartition,
	refusal.NotFound: code.UnknownTopicOrPartition, refusal.GroupNotFound: code.GroupIDNotFound, refusal.NoMessage: code.OffsetOutOfRange,
	refusal.MessageIllegal: code.InvalidRecord, refusal.Unsupported: code.UnsupportedVersion, refusal.IllegalOperation: code.PolicyViolation,
	refusal.Conflict: code.PolicyViolation,
}

func (d dialect) codeOf(err error) code.Code {
	if c, ok := errors.AsType[code.Code](err); ok || err == nil {
		return c
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return d.unavailable
	}
	why := refusal.Of(err)
	switch why.Reason {
	case refusal.NoPermission, refusal.Unauthenticated:
		return d.denied
	case refusal.InvalidParameter:
		return d.invalid
	case refusal.Unavailable, refusal.NotLeading, refusal.Busy, refusal.Throttled:
		return d.unavailable
	default:
		if refusal.OutcomeUnknown(why) {
			return d.unavailable
		}
		if why.Reason == refusal.Internal && why.Setting != "" { // a limit
			return code.PolicyViolation
		}
		return cmp.Or(d.other[why.Reason], codesOfReasons[why.Reason], code.UnknownServerError)
	}
}

// explain returns the code and the message for an error, which may be nil, and records the request's outcome.
func (c *call) explain(d dialect, err error) (int16, *string) {
	if err == nil {
		return 0, nil
	}
	result := d.codeOf(err)
	c.mu.Lock()
	c.code = cmp.Or(c.code, result)
	c.mu.Unlock()
	if _, bare := err.(code.Code); bare { //nolint:errorlint // a wrapped code has a text
		return int16(result), nil
	}
	const maxText = 2000
	text := err.Error()
	return int16(result), new(strings.ToValidUTF8(text[:min(len(text), maxText)], ""))
}

// fail returns the code for an error, as explain does, for a response without a message. Causes that an operator must fix are logged.
func (c *call) fail(d dialect, err error) int16 {
	result, _ := c.explainAndLog(d, err)
	return result
}

// explainAndLog is explain for a code that misleads without its message, which some tools drop. It logs what fail logs.
func (c *call) explainAndLog(d dialect, err error) (int16, *string) {
	result, text := c.explain(d, err)
	switch code.Code(result) {
	case code.None, code.UnknownTopicOrPartition, code.OffsetOutOfRange, code.GroupIDNotFound, code.NotCoordinator, code.ConcurrentTransactions, d.unavailable:
	default:
		if text != nil {
			c.server.log.Warn("a request of a Kafka client is refused", "remote", c.RemoteAddr().String(), "client", shortText(c.clientID), "code", result, "error", *text)
		}
	}
	return result, text
}

// shortText bounds a text of a client that is kept or logged.
func shortText(s string) string { return strings.ToValidUTF8(s[:min(len(s), 200)], "\ufffd") }
