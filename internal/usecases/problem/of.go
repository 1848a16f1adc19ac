package problem

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"regexp"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// kinds maps a refusal reason to its HTTP status and usual next step. Reasons without an entry are client errors.
var kinds = [refusal.Reasons]struct {
	status int
	next   string
}{
	refusal.Internal:         {http.StatusInternalServerError, "see the server's log"},
	refusal.TopicNotFound:    {http.StatusNotFound, "check the name, or create the topic"},
	refusal.GroupNotFound:    {http.StatusNotFound, "check the name, or create the group"},
	refusal.NotFound:         {http.StatusNotFound, "check the name"},
	refusal.NoOffset:         {http.StatusNotFound, "check the names of group and topic"},
	refusal.NoMessage:        {http.StatusNotFound, "check the ID or position, and how long the topic keeps messages"},
	refusal.NoTransaction:    {http.StatusNotFound, "list the open transactions"},
	refusal.Unauthenticated:  {http.StatusUnauthorized, "sign in, or send an API token"},
	refusal.NoPermission:     {http.StatusForbidden, "ask an administrator"},
	refusal.TopicForbidden:   {http.StatusForbidden, "use a topic of your own"},
	refusal.Conflict:         {http.StatusConflict, "look at the current state first"},
	refusal.IllegalOperation: {http.StatusConflict, "look at the current state first"},
	refusal.NotOnline:        {http.StatusConflict, "list the connected clients"},
	refusal.BadReceipt:       {http.StatusConflict, "receive again, and acknowledge before the invisible time ends"},
	refusal.Busy:             {http.StatusTooManyRequests, "try again later"},
	refusal.Throttled:        {http.StatusTooManyRequests, "try again later"},
	refusal.Unavailable:      {http.StatusServiceUnavailable, "try again later"},
	refusal.NotLeading:       {http.StatusServiceUnavailable, "try again later"},
	refusal.ClientSilent:     {http.StatusGatewayTimeout, "see the client's log"},
}

// The broker words its refusals for classic clients, which get only a text: "…, the limit is 10 (max-topics)". These only fill in fields.
var (
	namedLimit   = regexp.MustCompile(`(?:limit is|limit of|max delay) (\d+\w*)`)
	namedSetting = regexp.MustCompile(`\((?:\w+, )?([a-z]+(?:-[a-z]+)+)[,)]`)
)

// Of converts any error to a [Problem].
func Of(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p
	}
	why := refusal.Of(err)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || why.Reason == refusal.Internal && refusal.OutcomeUnknown(err) {
		return New(http.StatusServiceUnavailable, "timeout", "the request did not end in time: "+err.Error(), "check whether it has taken effect, then try again")
	}
	kind, code := kinds[why.Reason], why.Reason.String()
	limit, setting := cmp.Or(why.Limit, find(namedLimit, why.Text)), cmp.Or(why.Setting, find(namedSetting, why.Text))
	if why.Reason == refusal.Internal && why.Setting != "" { // see refusal.AtLimit
		kind.status, kind.next, code = http.StatusConflict, "delete what is not needed, or raise "+setting, "limit-reached"
	}
	p := New(cmp.Or(kind.status, http.StatusUnprocessableEntity), code, causeOf(why), cmp.Or(names.ShownInText(why.Next), kind.next, "correct the request"))
	p.Limit, p.Setting, p.RetryAfterMillis = limit, setting, (why.RetryAfter + time.Millisecond - 1).Milliseconds()
	return p
}

func find(pattern *regexp.Regexp, text string) string {
	if m := pattern.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}
