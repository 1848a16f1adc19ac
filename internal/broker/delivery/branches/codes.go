package branches

import (
	"errors"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Code is a return value of the XA specification.
type Code int32

// The codes, with their names in the specification.
const (
	RolledBack        Code = 100 // XA_RBROLLBACK
	RolledBackOther   Code = 104 // XA_RBOTHER
	RolledBackTimeout Code = 106 // XA_RBTIMEOUT
	RolledBackBusy    Code = 107 // XA_RBTRANSIENT
	HeuristicRollback Code = 6   // XA_HEURRB
	HeuristicCommit   Code = 7   // XA_HEURCOM
	CommitFailed      Code = -3  // XAER_RMERR
	UnknownXID        Code = -4  // XAER_NOTA
	Invalid           Code = -5  // XAER_INVAL
	WrongState        Code = -6  // XAER_PROTO
	DuplicateXID      Code = -8  // XAER_DUPID
)

// Error is a refusal that has an XA return code. After any other error the request may be repeated.
type Error struct {
	Code Code
	Why  *refusal.Error
}

func (e *Error) Error() string { return e.Why.Text }
func (e *Error) Unwrap() error { return e.Why }

// Refuse returns a refusal with an XA return code.
func Refuse(code Code, reason refusal.Reason, format string, args ...any) error {
	return &Error{code, refusal.Of(refusal.New(reason, format, args...))}
}

// rolledBack converts the refusal of a branch's work to an XA rollback error.
func rolledBack(err error) error {
	why := refusal.Of(err)
	switch _, coded := errors.AsType[*Error](err); {
	case coded, refusal.NotExecuted(err), refusal.OutcomeUnknown(err):
		return err
	case why.Reason == refusal.BadReceipt:
		return &Error{RolledBackTimeout, why}
	case why.Reason == refusal.Busy, why.Reason == refusal.Unavailable:
		return &Error{RolledBackBusy, why}
	}
	return &Error{RolledBackOther, why}
}

// maxXIDPart is the length of a global transaction ID and of a branch qualifier, in bytes.
const maxXIDPart = 64

// checkXID accepts only the canonical form of an XID.
func checkXID(xid string) error {
	isPart := func(s string) bool {
		return len(s)%2 == 0 && len(s) <= 2*maxXIDPart && strings.Trim(s, "0123456789abcdef") == ""
	}
	if parts := strings.SplitN(xid, ":", 4); len(parts) == 3 && parts[1] != "" && isPart(parts[1]) && isPart(parts[2]) {
		if format, err := strconv.ParseInt(parts[0], 10, 32); err == nil && format != -1 && strconv.FormatInt(format, 10) == parts[0] {
			return nil
		}
	}
	return Refuse(Invalid, refusal.InvalidParameter, "%.300q is no XID: that is FORMAT:GTRID:BQUAL, with a number other than -1, and 1 to %d and 0 to %[2]d bytes in lower-case hex", xid, maxXIDPart)
}
