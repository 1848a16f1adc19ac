package refusal

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/base/memory"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Reason says why a request was refused. Protocol handlers map it to their error codes.
type Reason byte

// The reasons.
const (
	Internal Reason = iota
	InvalidName
	TopicNotFound
	TopicForbidden // a system topic that clients may not send to
	GroupNotFound
	NoPermission
	InvalidQueue
	InvalidParameter
	MessageIllegal // body, properties or flags
	NotSubscribed
	SubscriptionStale
	BadExpression
	NoFilter         // the expression of the client's heartbeat is wrong
	NoOffset         // a group has not committed an offset yet
	NotOnline        // nobody of the group is connected
	NoMessage        // no message at that position
	Busy             // a limit of the process is reached: try again
	Unavailable      // disk full, stopping, not the leader: try another node
	NoTransaction    // no open transaction is what the request says
	IllegalOperation // too late, or against what was decided
	NotLeading       // another replica decides
	Unsupported
	ReplyFailed  // the requester did not get the reply
	ClientSilent // a client did not answer what an administrator asked it
	BadReceipt   // the receipt of a popped message is expired, forged or another group's

	Unauthenticated // no credentials, or wrong ones
	NotFound        // a user, an application or another record
	Conflict        // it exists already, or is in a state that does not allow this
	Throttled       // too many attempts: try again later
)

// Reasons is the number of values of Reason.
const Reasons = int(Throttled) + 1

var reasonNames = [Reasons]string{
	Internal: "internal", InvalidName: "invalid-name", TopicNotFound: "topic-not-found", TopicForbidden: "topic-forbidden",
	GroupNotFound: "group-not-found", NoPermission: "no-permission", InvalidQueue: "invalid-queue", InvalidParameter: "invalid-parameter",
	MessageIllegal: "message-illegal", NotSubscribed: "not-subscribed", SubscriptionStale: "subscription-stale",
	BadExpression: "bad-expression", NoFilter: "no-filter", NoOffset: "no-offset", NotOnline: "not-online", NoMessage: "no-message", Busy: "busy",
	Unavailable: "unavailable", NoTransaction: "no-transaction", IllegalOperation: "illegal-operation", NotLeading: "not-leading", Unsupported: "unsupported", ReplyFailed: "reply-failed",
	ClientSilent: "client-silent", BadReceipt: "bad-receipt",
	Unauthenticated: "unauthenticated", NotFound: "not-found", Conflict: "conflict", Throttled: "throttled",
}

// String returns the reason's label in metrics.
func (r Reason) String() string {
	if int(r) < Reasons {
		return reasonNames[r]
	}
	return "internal"
}

// Error is a refusal that the client is told of.
type Error struct {
	Reason Reason
	Text   string
	// Optional fields for protocols that can show more than a text: the limit that was reached, the setting that changes it, and what to do
	// next.
	Limit, Setting, Next string
	Detail               Detail
	RetryAfter           time.Duration // when a limit will let the request pass; 0: not known
	Name                 string        `cbor:",omitempty"` // of the topic or group that does not exist, if that is known
	Members              []int32       `cbor:",omitempty"` // the indexes of the messages for which a batch is refused, if they are known
}

// A Detail tells refusals of one Reason apart, for clients that repeat requests. Most refusals have none.
type Detail uint8

// The details.
const (
	NoLeader      Detail = iota + 1 // nothing was changed, and another node may serve
	Stopping                        // the request may have been carried out
	Recalled                        // by an earlier request
	Unreachable                     // nothing was changed, and waiting for a leader has been in vain
	Unanswered                      // the request may have been carried out
	WrongType                       // the topic is for another type of messages
	LiteName                        // the name of a lite topic is illegal
	LiteQuota                       // too many lite subscriptions
	AmbiguousTag                    // the topic refuses the message's tag
	OutOfSequence                   // a batch does not follow its producer's last one
	Fenced                          // the producer has a newer epoch
	WasReset                        // a commit is from before a reset of the offset
	Absent                          // the text says no more than that Name does not exist, often in RocketMQ's words
	NoSpace                         // nothing was stored, because the disk or a share of it is full
)

// Is reports whether an error is a refusal for one of some reasons.
func Is(err error, reasons ...Reason) bool {
	return err != nil && slices.Contains(reasons, Of(err).Reason)
}

// NotExecuted reports whether an error is a refusal after which the request may be repeated, because no leader has carried it out.
func NotExecuted(err error) bool {
	return err != nil && (Of(err).Detail == NoLeader || Of(err).Detail == Unreachable)
}

// OutcomeUnknown reports whether an error is a refusal of a request that may have been carried out.
func OutcomeUnknown(err error) bool {
	return err != nil && (Of(err).Detail == Stopping || Of(err).Detail == Unanswered)
}

// LacksSpace reports whether an error is a refusal because the disk, or a share of it, is full.
func LacksSpace(err error) bool { return err != nil && Of(err).Detail == NoSpace }

func (e *Error) Error() string { return e.Text }

func New(r Reason, format string, args ...any) error {
	return &Error{Reason: r, Text: fmt.Sprintf(format, args...)}
}

// Missing is like New, for TopicNotFound and GroupNotFound, with a format whose only argument is the name. Front ends for people use their
// own wording.
func Missing[S string | []byte](r Reason, format string, name S) error {
	return &Error{Reason: r, Detail: Absent, Name: string(name), Text: fmt.Sprintf(format, string(name))}
}

// AtLimit refuses to create something because the limit of a setting is reached. The classic protocol has no better reason for that than
// Internal.
func AtLimit(setting, format string, args ...any) error {
	return &Error{Reason: Internal, Setting: setting, Text: fmt.Sprintf(format, args...)}
}

// DiskMaxUse is the Setting of the refusal of a topic that fills a short disk.
const DiskMaxUse = "disk-max-use"

// Follower is in the text of a follower's refusal.
const Follower = "this node does not lead the shard"

// Refusals of a replica.
var (
	ErrFollower = &Error{Reason: Unavailable, Detail: NoLeader, Text: Follower + ": nothing was changed"}
	ErrNoLeader = &Error{Reason: Unavailable, Detail: NoLeader, Text: "this node reaches no leader: it is cut off, or most nodes of the cluster are down. " +
		"Try another node, and see metaq cluster status"}
)

// Of converts any error of a use case or a batch to a refusal.
func Of(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	switch {
	case errors.Is(err, shard.ErrPartial): // its cause would say that nothing was stored
		return &Error{Reason: Unavailable, Detail: Unanswered, Text: err.Error()}
	case errors.Is(err, shard.ErrBusy):
		return &Error{Reason: Busy, Text: "[PC_SYNCHRONIZED]broker busy: " + err.Error()}
	case errors.Is(err, memory.ErrExhausted):
		return &Error{Reason: Busy, Text: err.Error()}
	case errors.Is(err, shard.ErrFull) && errors.Is(err, syscall.EROFS):
		return &Error{Reason: Unavailable, Detail: NoSpace, Text: "the disk of the broker is read-only: nothing was stored; sends resume when it is mounted for writing"}
	case errors.Is(err, shard.ErrFull):
		return &Error{Reason: Unavailable, Detail: NoSpace, Text: "the disk of the broker is full: nothing was stored; sends resume when there is room (disk-stop-use): " + err.Error()}
	case errors.Is(err, shard.ErrStopped):
		return &Error{Reason: Unavailable, Detail: Stopping, Text: "the broker is shutting down or has failed: " + err.Error()}
	case errors.Is(err, shard.ErrNotLeader), errors.Is(err, shard.ErrLost):
		return &Error{Reason: Unavailable, Detail: NoLeader, Text: Follower + ": " + err.Error()}
	case errors.Is(err, commitlog.ErrRepairing):
		return &Error{Reason: Unavailable, Text: err.Error() + "; nothing is skipped: try again, and if this lasts, start the nodes that `metaq cluster status` shows as down"}
	case errors.Is(err, shard.ErrOlderMember):
		return &Error{Reason: Unavailable, Text: err.Error()}
	case errors.Is(err, shard.ErrTooLarge):
		return &Error{Reason: MessageIllegal, Text: err.Error()}
	}
	return &Error{Reason: Internal, Text: err.Error()}
}
