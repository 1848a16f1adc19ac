package notify

import "github.com/metaqio/metaq/internal/base/names"

// ShownSubject returns the subject of an alarm as people know it.
func ShownSubject(kind, subject string) string {
	if kind == "application" || kind == "limit" {
		return names.ShownKey(subject)
	}
	return names.Shown(kind, subject)
}
