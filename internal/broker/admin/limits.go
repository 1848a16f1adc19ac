package admin

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker/budget"
	"github.com/metaqio/metaq/internal/broker/limits"
	"github.com/metaqio/metaq/internal/broker/refusal"
)

// storedLimit converts a value of a limit to a plain number.
func storedLimit(attribute string) func(string) string {
	return func(value string) string {
		if n, err := limits.Parse(attribute, value); err == nil {
			return strconv.FormatInt(n, 10)
		}
		return value
	}
}

// checkLimits refuses wrong values of limits. An unchanged value passes, because older releases have stored any attribute of a group.
func checkLimits(before, after map[string]string) error {
	for _, name := range []string{limits.Messages, limits.Bytes, limits.Size, budget.Attribute} {
		value, set := after[name]
		if old, was := before[name]; !set || was && old == value {
			continue
		}
		var err error
		if name == budget.Attribute {
			_, err = budget.ParseLimit(value)
		} else {
			_, err = limits.Parse(name, value)
		}
		if err != nil {
			return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
		}
	}
	return nil
}
