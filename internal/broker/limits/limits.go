package limits

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/base/units"
)

// The attributes. Groups have the first two.
const (
	Messages   = "limit.messages" // a second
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

// Rate is what may pass in a second. Zero is no limit. Its JSON is part of the on-disk format.
type Rate struct {
	Messages int64 `json:"messages,omitempty" doc:"Messages a second."`
	Bytes    int64 `json:"bytes,omitempty" doc:"Bytes a second."`
}

// RateOf reads the attributes of a topic or group. A value that Parse refuses, which an older release may have stored, is no limit.
func RateOf(attributes map[string]string) Rate {
	return Rate{Messages: valueOf(attributes, Messages), Bytes: valueOf(attributes, Bytes)}
}

// SizeOf is the largest body that a topic's attributes allow; 0: they say nothing.
func SizeOf(attributes map[string]string) int64 { return valueOf(attributes, Size) }

func valueOf(attributes map[string]string, name string) int64 {
	text, ok := attributes[name]
	if !ok {
		return 0
	}
	n, _ := Parse(name, text)
	return n
}

// maxValue keeps the arithmetic of token buckets far from an overflow.
const maxValue = 1 << 40

// count is digits, which may be grouped by underscores. A comma or a point means different things in different countries.
var count = regexp.MustCompile(`^\d+(_\d{3})*$`)

// Parse reads a value of Messages, Bytes or Size. A rate may end with /s.
func Parse(attribute, text string) (n int64, err error) {
	number := strings.TrimSpace(text)
	if attribute != Size {
		number = strings.TrimSpace(strings.TrimSuffix(number, "/s"))
	}
	switch {
	case attribute != Messages:
		n, err = units.ParseSize(number)
	case count.MatchString(number):
		n, err = strconv.ParseInt(strings.ReplaceAll(number, "_", ""), 10, 64)
	}
	if err != nil || n < 1 || n > maxValue {
		return 0, fmt.Errorf("%s is %.60q, but it has to be %s; remove it for no limit", attribute, text, examples[attribute])
	}
	return n, nil
}

var examples = map[string]string{
	Messages: "a whole number of messages a second, at least 1, like 1000",
	Bytes:    "a size a second, from 1 byte to 1 TiB, like 10MiB",
	Size:     "a size from 1 byte to 1 TiB, like 256KiB",
}

// The steps of degradation. Each includes those before it.
const (
	StepNone = iota
	StepBackground
	StepReads
	StepLow
	StepNormal
)

// Degradation names, in place of an attribute, what paces topics at StepLow and StepNormal.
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
