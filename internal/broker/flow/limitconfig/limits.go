package limitconfig

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/base/units"
)

// The names of the attributes that set limits. Topics have all of them, and groups have the first two.
const (
	Messages   = "limit.messages" // a second, or like 20/m and 100/h
	Bytes      = "limit.bytes"    // a second
	Size       = "limit.size"     // of one body
	Importance = "importance"
)

// The values of Importance.
const (
	Low    = "low"
	Normal = "normal"
	High   = "high"
)

// DataFormat is the data format that a limit by the minute or hour needs. Older releases read such an attribute as no limit.
const DataFormat = 12

const secondsPerHour = 3600

// Rate is a limit on messages and bytes per second. Zero means no limit. Its JSON is part of the on-disk format.
type Rate struct {
	Messages int64 `json:"messages,omitempty" doc:"Messages a second, rounded up."`
	Bytes    int64 `json:"bytes,omitempty" doc:"Bytes a second."`

	MessagesPerHour int64 `json:"messages_per_hour,omitempty" doc:"The exact limit, if that is no whole number of messages a second."`
}

// MessagesPerSecond is the exact limit of messages.
func (r Rate) MessagesPerSecond() float64 {
	if r.MessagesPerHour > 0 {
		return float64(r.MessagesPerHour) / secondsPerHour
	}
	return float64(r.Messages)
}

// MessagesText is the limit of messages as a value of the attribute; "" for none.
func (r Rate) MessagesText() string {
	switch {
	case r.MessagesPerHour > 0:
		return HourlyText(float64(r.MessagesPerHour))
	case r.Messages > 0:
		return strconv.FormatInt(r.Messages, 10)
	}
	return ""
}

// HourlyText writes a number of messages an hour like 20/m, 100/h or 33.33/h.
func HourlyText(perHour float64) string {
	if math.Mod(perHour, 60) == 0 {
		return strconv.FormatFloat(perHour/60, 'f', -1, 64) + "/m"
	}
	return strconv.FormatFloat(math.Round(100*perHour)/100, 'f', -1, 64) + "/h"
}

// DescribeMessages formats a message limit as text, like "20 messages a minute".
func DescribeMessages(perSecond float64) string {
	switch perHour := int64(math.Round(perSecond * secondsPerHour)); {
	case perHour%secondsPerHour == 0:
		return fmt.Sprintf("%d messages a second", perHour/secondsPerHour)
	case perHour%60 == 0:
		return fmt.Sprintf("%d messages a minute", perHour/60)
	default:
		return fmt.Sprintf("%d messages an hour", perHour)
	}
}

// HourlyShare is the messages an hour that a limit allows in each of some shards. It is 0 if whole messages a second describe the share.
func HourlyShare(perSecond float64, shards int64) float64 {
	if perSecond == math.Trunc(perSecond) && perSecond >= float64(shards) {
		return 0
	}
	return math.Round(perSecond*secondsPerHour) / float64(shards)
}

// RateOf reads the attributes of a topic or group. A value that Canonical refuses, which an older release may have stored, is no limit.
func RateOf(attributes map[string]string) Rate {
	r := rateOfHour(valueOf(attributes, Messages))
	r.Bytes = valueOf(attributes, Bytes)
	return r
}

func rateOfHour(messages int64) Rate {
	if messages%secondsPerHour == 0 {
		return Rate{Messages: messages / secondsPerHour}
	}
	return Rate{Messages: messages/secondsPerHour + 1, MessagesPerHour: messages}
}

// SizeOf returns the largest body size that a topic's attributes allow, or 0 if they set no limit.
func SizeOf(attributes map[string]string) int64 { return valueOf(attributes, Size) }

// NeedsDataFormat reports whether attributes may be stored only in DataFormat.
func NeedsDataFormat(attributes map[string]string) bool {
	_, unit, _ := strings.Cut(strings.TrimSpace(attributes[Messages]), "/")
	return unitsPerHour[unit] != secondsPerHour && valueOf(attributes, Messages) > 0
}

func valueOf(attributes map[string]string, name string) int64 {
	text, ok := attributes[name]
	if !ok {
		return 0
	}
	return parse(name, text)
}

// Canonical checks a value of Messages, Bytes or Size, and returns it as a plain number if it is one, and otherwise like 20/m or 100/h.
func Canonical(attribute, text string) (string, error) {
	switch n := parse(attribute, text); {
	case n == 0:
		return "", fmt.Errorf("%s is %.60q, but it has to be %s; remove it for no limit", attribute, text, examples[attribute])
	case attribute == Messages:
		return rateOfHour(n).MessagesText(), nil
	default:
		return strconv.FormatInt(n, 10), nil
	}
}

var examples = map[string]string{
	Messages: "a whole number of messages, at least 1: a second like 1000, a minute like 20/m, or an hour like 100/h",
	Bytes:    "a size a second, from 1 byte to 1 TiB, like 10MiB",
	Size:     "a size from 1 byte to 1 TiB, like 256KiB",
}

// maxValue keeps the arithmetic of token buckets far from an overflow.
const maxValue = 1 << 40

// messageRate is digits, which may be grouped by underscores, and a unit. A comma or a point means different things in different countries.
var messageRate = regexp.MustCompile(`^(\d+(?:_\d{3})*)\s*(?:/(\w+))?$`)

var unitsPerHour = map[string]int64{"": secondsPerHour, "s": secondsPerHour, "m": 60, "min": 60, "h": 1}

// parse returns bytes, or messages an hour; 0 for a wrong value.
func parse(attribute, text string) int64 {
	var n, factor int64 = 0, 1
	var err error
	switch text = strings.TrimSpace(text); attribute {
	case Size:
		n, err = units.ParseSize(text)
	case Bytes:
		n, err = units.ParseSize(strings.TrimSpace(strings.TrimSuffix(text, "/s")))
	default:
		if parts := messageRate.FindStringSubmatch(text); parts != nil {
			n, err = strconv.ParseInt(strings.ReplaceAll(parts[1], "_", ""), 10, 64)
			factor = unitsPerHour[parts[2]]
		}
	}
	if err != nil || n < 1 || n > maxValue {
		return 0
	}
	return n * factor
}

// The steps of degradation. Each includes those before it.
const (
	StepNone = iota
	StepBackground
	StepReads
	StepLow
	StepNormal
)

// Degradation is reported in place of an attribute name when degradation throttles a topic, at StepLow and StepNormal.
const Degradation = "degradation"

// StepTexts say what each step does.
var StepTexts = [...]string{
	StepNone:       "nothing is reduced",
	StepBackground: "log checks and compaction pause",
	StepReads:      "disk reads are reduced, and traces are dropped",
	StepLow:        "topics of low importance are paced",
	StepNormal:     "all topics but those of high importance are paced",
}

// StepText says what a step does. It is empty for a step of a later release.
func StepText(step int) string {
	if step < 0 || step >= len(StepTexts) {
		return ""
	}
	return StepTexts[step]
}
