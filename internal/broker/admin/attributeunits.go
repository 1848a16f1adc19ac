package admin

import (
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/units"
)

// inStoredForm converts the durations and sizes among changes of a topic's attributes. The log stores only Go durations and plain numbers.
func inStoredForm(changes map[string]string) map[string]string {
	changes = maps.Clone(changes)
	for key, value := range changes {
		if stored := topicAttributes[strings.TrimPrefix(key, "+")].stored; stored != nil {
			changes[key] = stored(value)
		}
	}
	return changes
}

func storedDuration(value string) string {
	if _, err := time.ParseDuration(value); err == nil {
		return value
	}
	if d, err := units.ParseDuration(value); err == nil {
		return units.FormatDuration(d)
	}
	return value
}

func storedSize(value string) string {
	if n, err := units.ParseSize(value); err == nil {
		return strconv.FormatInt(n, 10)
	}
	return value
}

func storedCount(unit time.Duration) func(string) string {
	return func(value string) string {
		if n, err := units.ParseDurationIn(value, unit); err == nil {
			return strconv.FormatInt(n, 10)
		}
		return value
	}
}
