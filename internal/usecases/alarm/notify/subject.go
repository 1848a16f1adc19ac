package notify

import "github.com/metaqio/metaq/internal/base/names"

// ShownSubject returns the display name of an alarm's subject.
func ShownSubject(kind, subject string) string {
	if kind == "application" || kind == "limit" {
		return names.ShownKey(subject)
	}
	return names.Shown(kind, subject)
}
