package daemon

import (
	"errors"
	"net/url"
	"strings"
	"time"
)

// Monitoring contains the settings of alarms and metrics.
type Monitoring struct {
	SampleInterval        time.Duration
	ExternalURL           string
	AlarmAllow            []string
	AlarmLanguage         string
	AlarmMailServer       string
	AlarmMailFrom         string
	AlarmMailPasswordFile string
	AlarmMailCAFile       string
	AlarmMailVerify       bool
	MetricsTop            int
	OTLPEndpoint          string
	OTLPInterval          time.Duration
}

const monitoringGroup = "Alarms and metrics"

// monitoring has the rows of Table for alarms and metrics. Settings that say where the server connects are not reloadable, because clients
// can change reloadable settings.
var monitoring = []Setting{
	{
		Name: "sample-interval", Group: monitoringGroup, Default: "10s",
		Help:    "How often rates, lag and health are read for alarms and charts.",
		binding: duration(func(s *Settings) *time.Duration { return &s.SampleInterval }, 10*time.Millisecond, time.Minute),
	}, {
		Name: "external-url", Group: monitoringGroup,
		Help:    "URL at which people reach the server, for the links in alarms and for the console behind a proxy. By default, the broker's address.",
		binding: webURL(func(s *Settings) *string { return &s.ExternalURL }),
	}, {
		Name: "alarm-language", Group: monitoringGroup, Default: "en", Unit: "`en` or `zh`",
		Help:    "Language of the alarms that go to chats and by e-mail.",
		binding: choice(func(s *Settings) *string { return &s.AlarmLanguage }, "en", "zh"),
	}, {
		Name: "alarm-allow", Group: monitoringGroup,
		Help: "Host names, `*.domain`, IP addresses and networks that receivers of alarms may have, each with an optional port. Names allow only public addresses.",
		binding: bind("addresses", func(s *Settings) *[]string { return &s.AlarmAllow },
			func(v string) ([]string, error) { return append([]string(nil), listItems(v)...), nil }, func(list []string) string { return strings.Join(list, ";") }),
	}, {
		Name: "alarm-mail-server", Group: monitoringGroup,
		Help:    "Mail server for alarms: `smtp://USER@HOST:PORT`, with STARTTLS if it is offered, or `smtps://…`. User and port are optional.",
		binding: optionalText(func(s *Settings) *string { return &s.AlarmMailServer }),
	}, {
		Name: "alarm-mail-from", Group: monitoringGroup, Default: "metaq@localhost",
		Help:    "Sender of alarm mails, with or without a name: `MetaQ <metaq@example.com>`.",
		binding: text(func(s *Settings) *string { return &s.AlarmMailFrom }),
	}, {
		Name: "alarm-mail-password-file", Group: monitoringGroup,
		Help:    "File with the password for `alarm-mail-server`.",
		binding: optionalText(func(s *Settings) *string { return &s.AlarmMailPasswordFile }),
	}, {
		Name: "alarm-mail-ca-file", Group: monitoringGroup,
		Help:    "PEM file with the certificate of `alarm-mail-server`, or with its authority. By default, the system's authorities count.",
		binding: optionalText(func(s *Settings) *string { return &s.AlarmMailCAFile }),
	}, {
		Name: "alarm-mail-verify", Group: monitoringGroup, Default: "true",
		Help:    "Verify the certificate of `alarm-mail-server`. It can be turned off only if that has no user.",
		binding: toggle(func(s *Settings) *bool { return &s.AlarmMailVerify }),
	}, {
		Name: "metrics-top", Group: monitoringGroup, Default: "50", Reloadable: true,
		Help:    "Topics, groups or subscriptions of a shard that get their own series in the latency metrics and under RocketMQ's names. The rest are summed.",
		binding: integer(func(s *Settings) *int { return &s.MetricsTop }, 0, 1_000_000),
	}, {
		Name: "otlp-endpoint", Group: monitoringGroup,
		Help:    "URL to push metrics to by OTLP/HTTP, such as `http://collector:4318`. A URL without a path gets `/v1/metrics`.",
		binding: webURL(func(s *Settings) *string { return &s.OTLPEndpoint }),
	}, {
		Name: "otlp-interval", Group: monitoringGroup, Default: "1m",
		Help:    "Time between two pushes to `otlp-endpoint`.",
		binding: duration(func(s *Settings) *time.Duration { return &s.OTLPInterval }, time.Second, time.Hour),
	},
}

// webURL binds a URL that may be empty.
func webURL(field func(*Settings) *string) binding {
	return bind("text", field, func(v string) (string, error) {
		u, err := url.Parse(v)
		if v != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "") {
			return "", errors.New("use http:// or https://, a host and an optional path, without password or query")
		}
		return v, nil
	}, same)
}
