package console

import (
	"encoding/json"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// suggestedTopics is how many names a topic picker offers. The script asks for others as the reader types.
const suggestedTopics = 30

// topicField is the input "topic", with a list to pick from.
func (v *view) topicField() ui.Field {
	f := v.Field("Topic", "topic", "")
	stored, _ := v.Manage.SuggestTopics(v.caller, "", suggestedTopics) // a name can still be typed
	for _, name := range shownTopics(stored) {
		f.Suggestions = append(f.Suggestions, ui.Option{Value: name})
	}
	f.SuggestURL = at("suggestions", "topics")
	return f
}

// suggestTopics answers the script of a topic picker.
func (v *view) suggestTopics() (*ui.Page, error) {
	stored, err := v.Manage.SuggestTopics(v.caller, names.StoredTopic(v.Param("q")), suggestedTopics)
	if err == nil {
		v.w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(v.w).Encode(shownTopics(stored)) // the browser notices
	}
	return nil, err
}

// positionField returns a form field for a position in a queue, with a list of common ages and a calendar.
func (v *view) positionField(label kit.Phrase, name string) ui.Field {
	f := v.Field(label, name, "")
	for _, age := range []struct {
		text   string
		length time.Duration
	}{{"15m", 15 * time.Minute}, {"3h", 3 * time.Hour}, {"24h", 24 * time.Hour}, {"7d", 7 * 24 * time.Hour}} {
		f.Suggestions = append(f.Suggestions, ui.Option{Value: age.text, Text: v.T("%s ago", v.Duration(age.length.Seconds()))})
	}
	f.Calendar = v.T("Pick a time")
	return f
}
