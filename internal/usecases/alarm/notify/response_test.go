package notify

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

const botToken = "XXXXsecretXXXXsecretXXXX"

// judged returns the error for an answer. It connects to nothing.
func judged(t *testing.T, channel string, status int, header http.Header, body string) error {
	target := Target{Channel: channel, Address: "https://chat.test/services/T0/" + botToken}
	r, err := request(t.Context(), target, example())
	require.NoError(t, err)
	return checkResponse(target, r, &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))})
}

func TestAnswersBlameTheMessageOrTheReceiver(t *testing.T) {
	for _, c := range []struct {
		channel    string
		status     int
		body, want string
		rejected   bool
	}{
		{DingTalk, 200, `{"errcode":130101,"errmsg":"send too fast"}`, "error 130101: send too fast", false},
		{DingTalk, 200, `{"errcode":310000,"errmsg":"sign not match"}`, "error 310000: sign not match", false},
		{DingTalk, 200, `{"errcode":310000,"errmsg":"keywords not in content"}`, "error 310000: keywords not in content", true},
		{DingTalk, 200, `{"errcode":430102,"errmsg":"含有不合适的文本"}`, "error 430102: 含有不合适的文本", true},
		{WeCom, 200, `{"errcode":45009,"errmsg":"api freq out of limit"}`, "error 45009: api freq out of limit", false},
		{WeCom, 200, `{"errcode":93000,"errmsg":"invalid webhook url"}`, "error 93000: invalid webhook url", false},
		{Feishu, 200, `{"code":19021,"msg":"sign match fail"}`, "error 19021: sign match fail", false},
		{Feishu, 400, `{"code":9499,"msg":"too many request"}`, "error 9499: too many request", false},
		{Feishu, 429, `{"code":1,"msg":"unknown limit"}`, "error 1: unknown limit", false},
		{Feishu, 200, `{"code":19024,"msg":"Key Words Not Found"}`, "error 19024: Key Words Not Found", true},
		{Slack, 410, "channel_is_archived\n", "410 Gone: channel_is_archived", false},
		{Slack, 403, "invalid_token", "403 Forbidden: invalid_token", false},
		{Slack, 400, "invalid_payload", "400 Bad Request: invalid_payload", true},
		{Slack, 404, "no hook " + botToken, "404 Not Found: no hook …", false},
		{Slack, 502, "<!DOCTYPE html>", "502 Bad Gateway", false},
		{Alertmanager, 400, `"invalid label set"`, `400 Bad Request: "invalid label set"`, true},
		{Alertmanager, 500, strings.Repeat("x", 9000), "500 Internal Server Error: " + strings.Repeat("x", maxQuote) + "…", false},
		{Webhook, 401, "private", "401 Unauthorized", false},
		{Webhook, 403, "private", "403 Forbidden", true},
	} {
		err := judged(t, c.channel, c.status, nil, c.body)
		require.Error(t, err, c.body)
		require.Equal(t, "chat.test answered "+c.want, strings.TrimPrefix(err.Error(), "message rejected: "))
		require.Equal(t, c.rejected, errors.Is(err, ErrRejected), c.body)
	}
}

func TestRetryAfterIsReadInBothForms(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"30": 30 * time.Second, "Sat, 01 Jan 2000 00:02:00 GMT": 2 * time.Minute, "Fri, 31 Dec 1999 00:00:00 GMT": 0,
		"4000000000": maxRetryAfter, "-1": 0, "soon": 0, "": 0,
	} {
		header := http.Header{"Retry-After": {value}, "Date": {"Sat, 01 Jan 2000 00:00:00 GMT"}}
		require.Equal(t, want, RetryAfter(judged(t, Slack, http.StatusTooManyRequests, header, "")), value)
	}
}

func FuzzResponse(f *testing.F) {
	f.Add(uint8(4), 200, "30", `{"errcode":1,"errmsg":"a\nb"}`)
	f.Add(uint8(3), 404, "", "\xff"+botToken)
	f.Fuzz(func(t *testing.T, channel uint8, status int, retry, body string) {
		err := judged(t, Channels[int(channel)%len(Channels)], status, http.Header{"Retry-After": {retry}}, body)
		if err == nil {
			require.Equal(t, 2, status/100)
			return
		}
		require.True(t, utf8.ValidString(err.Error()))
		require.NotContains(t, err.Error(), botToken)
		require.NotContains(t, err.Error(), "\n")
		require.LessOrEqual(t, RetryAfter(err), maxRetryAfter)
	})
}
