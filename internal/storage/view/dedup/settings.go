package dedup

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/message"
)

// Attributes of a topic that say whether and how its messages are de-duplicated.
const (
	AttributeMode  = "dedup"              // off, unique-key or key:PROPERTY
	AttributeTime  = "dedup.window.time"  // a duration like 10m, see MinTime and MaxTime
	AttributeCount = "dedup.window.count" // messages, see MinCount and MaxCount
)

// Limits and defaults of a window.
const (
	MinTime, DefaultTime, MaxTime    = time.Second, 10 * time.Minute, 7 * 24 * time.Hour
	MinCount, DefaultCount, MaxCount = 1_000, 1_000_000, 1 << 24
)

// Settings say which messages of a topic are duplicates of each other.
type Settings struct {
	On       bool
	Property string // whose value is the key; UNIQ_KEY as a rule
	Time     time.Duration
	Count    int
}

// keyMode is how a mode begins that names a property.
const keyMode = "key:"

// ParseSettings reads the attributes of a topic. The error says which one is wrong, and what is possible.
func ParseSettings(attributes map[string]string) (s Settings, err error) {
	s.Time, s.Count = DefaultTime, DefaultCount
	switch mode := attributes[AttributeMode]; {
	case mode == "" || mode == "off":
	case mode == "unique-key":
		s.On, s.Property = true, message.PropertyUniqueKey
	case strings.HasPrefix(mode, keyMode) && validProperty(mode[len(keyMode):]):
		s.On, s.Property = true, mode[len(keyMode):]
	default:
		return Settings{}, fmt.Errorf("attribute %s is %q: it is off, unique-key or key:PROPERTY", AttributeMode, mode)
	}
	if text, ok := attributes[AttributeTime]; ok {
		if s.Time, err = time.ParseDuration(text); err != nil || s.Time < MinTime || s.Time > MaxTime {
			return Settings{}, fmt.Errorf("attribute %s is %q: it is a duration from %v to %v, like 10m", AttributeTime, text, MinTime, MaxTime)
		}
	}
	if text, ok := attributes[AttributeCount]; ok {
		if s.Count, err = strconv.Atoi(text); err != nil || s.Count < MinCount || s.Count > MaxCount {
			return Settings{}, fmt.Errorf("attribute %s is %q: it is a number of messages from %d to %d", AttributeCount, text, MinCount, MaxCount)
		}
	}
	return s, nil
}

// validProperty reports whether a property may have that name.
func validProperty(name string) bool {
	return name != "" && len(name) <= 255 && !strings.ContainsAny(name, "\x01\x02,=")
}
