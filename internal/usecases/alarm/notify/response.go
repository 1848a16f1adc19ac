package notify

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxQuote      = 200       // bytes of an answer in an error
	maxRetryAfter = time.Hour // a wrong header must not stop alarms for days
)

// receiverCodes are the error codes that concern the bot, whatever the message: overload, rate limits, credentials, and a bot or chat that
// is gone. Any other code counts as a rejection, so that one unacceptable alarm cannot block the rest.
var receiverCodes = map[string][]int{
	DingTalk: {-1, 90030, 130101, 410100, 300001, 300005, 310000, 400013, 400101, 400102, 400106},
	Feishu:   {2200, 9499, 11232, 19001, 19007, 19021, 19022},
	WeCom:    {-1, 45009, 93000},
}

// checkResponse returns nil if the receiver has accepted the message.
func checkResponse(t Target, r *http.Request, response *http.Response) error {
	var body []byte
	if t.Channel != Webhook { // its answer has no known form, and may be private
		body, _ = io.ReadAll(io.LimitReader(response.Body, maxResponse)) // an incomplete body is judged as it is
	}
	var verdict struct { // DingTalk, Feishu and WeCom also refuse with status 200
		ErrCode, Code int
		ErrMsg, Msg   string
	}
	hasCodes := receiverCodes[t.Channel] != nil
	decoded := hasCodes && json.Unmarshal(body, &verdict) == nil
	code, text, status := cmp.Or(verdict.ErrCode, verdict.Code), cmp.Or(verdict.ErrMsg, verdict.Msg), response.StatusCode
	rejected := status/100 == 2 || rejectsMessage(t.Channel, status)
	var err error
	switch {
	case decoded && code != 0:
		err = fmt.Errorf("%s answered error %d: %s", r.URL.Host, code, redactedExcerpt(text, t, r))
		rejected = rejected && !concernsReceiver(t.Channel, code, text)
	case status/100 != 2:
		err = fmt.Errorf("%s answered %d %s", r.URL.Host, status, http.StatusText(status))
		if text := redactedExcerpt(string(body), t, r); text != "" && !strings.HasPrefix(text, "<") { // the beginning of an HTML page says nothing
			err = fmt.Errorf("%w: %s", err, text)
		}
	case hasCodes && !decoded:
		return fmt.Errorf("%s did not answer as %s does", r.URL.Host, t.Channel)
	default:
		return nil
	}
	if rejected {
		err = fmt.Errorf("%w: %w", ErrRejected, err)
	}
	return &pauseError{err, parseRetryAfter(response.Header)}
}

func rejectsMessage(channel string, status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusNotAcceptable, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	case http.StatusForbidden: // a content filter in front of a webhook; elsewhere a wrong token or a missing right
		return channel == Webhook
	}
	return false
}

func concernsReceiver(channel string, code int, text string) bool {
	lacksKeyword := strings.Contains(text, "keyword") || strings.Contains(text, "关键词") // DingTalk has one code for this and for a wrong signature
	return slices.Contains(receiverCodes[channel], code) && !lacksKeyword
}

// parseRetryAfter reads seconds or a date, and returns 0 for anything else.
func parseRetryAfter(h http.Header) time.Duration {
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	until, err := http.ParseTime(h.Get("Retry-After"))
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date")) // the receiver's clock may differ
	if err != nil {
		now = time.Now()
	}
	return min(max(until.Sub(now), 0), maxRetryAfter)
}

// redactedExcerpt shortens an answer to one line, and removes the secret parts of the request, which error pages often repeat.
func redactedExcerpt(text string, t Target, r *http.Request) string {
	const leastSecret, leastToken = 4, 12 // shorter parts of a URL are ordinary words
	_, credentials, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	secrets := []string{t.Secret, credentials}
	if u, err := url.Parse(t.Address); err == nil {
		password, _ := u.User.Password()
		secrets = append(secrets, password, u.EscapedPath(), u.Path)
	}
	for segment := range strings.SplitSeq(r.URL.Path, "/") {
		if len(segment) >= leastToken {
			secrets = append(secrets, segment)
		}
	}
	for _, values := range r.URL.Query() {
		secrets = append(secrets, values[0], url.QueryEscape(values[0]))
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	for _, secret := range secrets {
		if len(secret) >= leastSecret {
			text = strings.ReplaceAll(text, secret, "…")
		}
	}
	return Line(strings.TrimSpace(text), maxQuote)
}
