package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	maxResponse  = 64 << 10
	maxRedirects = 3
	chatBytes    = 2048 // WeCom takes no more, and nobody reads more in a chat
	alertsPath   = "/api/v2/alerts"
)

// Refresh is how often a firing alarm must be sent to Alertmanager again.
const Refresh = time.Minute

// Chats have markup for mentions and links even in plain text. Only Slack's can be escaped.
var (
	slackMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	chatMarkup  = strings.NewReplacer("<", "‹", ">", "›", "](", "] (")
)

type object = map[string]any

// payload returns a message in the request format of the target's channel.
func payload(t Target, m *Message, now time.Time) any {
	switch t.Channel {
	case Alertmanager:
		return alerts(m, now)
	case Slack:
		return object{"text": m.text(chatBytes, slackMarkup.Replace), "mrkdwn": false, "unfurl_links": false}
	case DingTalk, WeCom:
		return object{"msgtype": "text", "text": object{"content": m.text(chatBytes, chatMarkup.Replace)}}
	case Feishu:
		body := object{"msg_type": "text", "content": object{"text": m.text(chatBytes, chatMarkup.Replace)}}
		stamp := strconv.FormatInt(now.Unix(), 10)
		if t.Secret != "" {
			body["timestamp"], body["sign"] = stamp, base64.StdEncoding.EncodeToString(mac(stamp+"\n"+t.Secret, nil))
		}
		return body
	}
	return m
}

func alerts(m *Message, now time.Time) (list []object) {
	for _, a := range m.Alarms {
		current := &Labels{Environment: m.Environment, Severity: a.Severity, Owner: a.Owner}
		labels := cmp.Or(a.Labels, current).addTo(object{"alertname": m.Kind, "service": "metaq", "cluster": m.Cluster, a.SubjectKind: a.Subject})
		if m.Restored { // else the copy would resolve the alerts of the original
			labels["restored"] = "true"
		}
		ends := now.Add(5 * Refresh)
		if m.State == Resolved {
			ends = a.ResolvedAt
		}
		if ends.Before(a.FiredAt) { // the clock was set back; Alertmanager would refuse it
			a.FiredAt = ends
		}
		list = append(list, object{
			"labels": labels, "annotations": current.addTo(object{"summary": a.Summary, "description": m.Meaning, "next": m.Next}),
			"startsAt": a.FiredAt, "endsAt": ends, "generatorURL": a.Link,
		})
	}
	return list
}

func (l *Labels) addTo(o object) object {
	o["environment"], o["severity"], o["owner"] = l.Environment, l.Severity, l.Owner
	maps.DeleteFunc(o, func(_ string, value any) bool { return value == "" })
	return o
}

func mac(key string, data []byte) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write(data)
	return h.Sum(nil)
}

func request(ctx context.Context, t Target, m *Message) (*http.Request, error) {
	now := time.Now()
	body, err := json.Marshal(payload(t, m, now))
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, t.Address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "MetaQ")
	if t.Channel == Alertmanager {
		r.URL.Path = strings.TrimSuffix(strings.TrimSuffix(r.URL.Path, "/"), alertsPath) + alertsPath
	}
	switch {
	case t.Secret == "":
	case t.Channel == Webhook:
		r.Header.Set("X-MetaQ-Signature", "sha256="+hex.EncodeToString(mac(t.Secret, body)))
	case t.Channel == Alertmanager:
		r.Header.Set("Authorization", "Bearer "+t.Secret)
	case t.Channel == DingTalk:
		query, stamp := r.URL.Query(), strconv.FormatInt(now.UnixMilli(), 10)
		query.Set("timestamp", stamp)
		query.Set("sign", base64.StdEncoding.EncodeToString(mac(t.Secret, []byte(stamp+"\n"+t.Secret))))
		r.URL.RawQuery = query.Encode()
	}
	return r, nil
}

func (s *Sender) post(ctx context.Context, t Target, m *Message) error {
	if t.Channel != Webhook && t.Channel != Alertmanager {
		if err := s.chats.wait(ctx, t.Address); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, sendTime)
	defer cancel()
	r, err := request(ctx, t, m)
	if err != nil {
		return err
	}
	response, err := s.client.Do(r)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if err != nil {
		return fmt.Errorf("post to %s: %w", r.URL.Host, err)
	}
	defer response.Body.Close()
	return checkResponse(t, r, response)
}

func checkRedirect(r *http.Request, via []*http.Request) error {
	switch {
	case r.Method != http.MethodPost:
		return fmt.Errorf("a redirect with status %d would drop the message: only 307 and 308 are followed", r.Response.StatusCode)
	case len(via) > maxRedirects:
		return fmt.Errorf("more than %d redirects", maxRedirects)
	case via[0].URL.Scheme == "https" && r.URL.Scheme != "https":
		return errors.New("a redirect leads from https to http")
	}
	r.Header.Del("Referer") // the URL may be a secret
	return nil
}
