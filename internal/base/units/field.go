package units

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// fieldUnits maps the last word of a numeric duration field's name to its unit.
var fieldUnits = map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour, "days": Day}

// FieldParser returns the parser for a numeric field whose name ends with its unit, like for_seconds or message_bytes.
// The parser converts "2d" or "1GiB" to that unit. The result is nil for other names.
func FieldParser(name string) func(text string) (int64, error) {
	word := name[strings.LastIndexByte(name, '_')+1:]
	if word == "bytes" {
		return ParseSize
	}
	unit, ok := fieldUnits[word]
	if !ok {
		return nil
	}
	return func(text string) (int64, error) { return ParseDurationIn(text, unit) }
}

// HasUnit reports whether a text ends with a letter, as 2d does and 2 does not.
func HasUnit(text string) bool {
	last, _ := utf8.DecodeLastRuneInString(strings.TrimSpace(text))
	return unicode.IsLetter(last)
}

// ParseQuantity reads a decimal number of a named unit. For "seconds" it also takes a duration, and for "bytes" a size.
func ParseQuantity(text, unit string) (float64, error) {
	if x, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil {
		return x, nil
	}
	switch unit {
	case "seconds":
		d, err := ParseDuration(text)
		return d.Seconds(), err
	case "bytes":
		n, err := ParseSize(text)
		return float64(n), err
	}
	return 0, fmt.Errorf("%.60q is not a number", text)
}
