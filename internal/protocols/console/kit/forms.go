package kit

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// Param returns a form field or URL parameter. The parameters "topic" and "group" are converted to stored names.
func (k *Kit) Param(name string) string {
	value := strings.TrimSpace(k.r.Form.Get(name))
	switch name {
	case "topic":
		return names.StoredTopic(value)
	case "group":
		return names.StoredGroup(value)
	}
	return value
}

// shownParam is the reverse of the conversion in Param.
func shownParam(name, value string) string {
	switch name {
	case "topic":
		return names.ShownTopic(value)
	case "group":
		return names.ShownGroup(value)
	}
	return value
}

func (k *Kit) Reject(format Phrase, args ...any) {
	if k.BadInput == nil {
		k.BadInput = k.Invalid(format, args...)
	}
}

// Optional parses a field as an integer, and returns nil if the field is empty. Invalid input sets Kit.BadInput.
func (k *Kit) Optional(name string) *int32 {
	if k.Param(name) == "" {
		return nil
	}
	n, err := strconv.ParseUint(k.Param(name), 10, 31)
	if err != nil {
		k.Reject("%s: %.40q is not a whole number from 0 to 2147483647.", name, k.Param(name))
	}
	return new(int32(n))
}

// IntOrZero parses a field as an integer, and returns 0 if the field is empty.
func (k *Kit) IntOrZero(name string) int64 {
	if n := k.Optional(name); n != nil {
		return int64(*n)
	}
	return 0
}

func (k *Kit) Decimal(name string) float64 {
	x, err := strconv.ParseFloat(cmp.Or(k.Param(name), "0"), 64)
	if err != nil {
		k.Reject("%s: %.40q is not a number.", name, k.Param(name))
	}
	return x
}

// Flag parses a boolean field, and returns nil if the form does not have the field.
func (k *Kit) Flag(name string) *bool {
	if k.Param(name) == "" {
		return nil
	}
	yes, err := strconv.ParseBool(k.Param(name))
	if err != nil {
		k.Reject("%s: %.40q is neither true nor false.", name, k.Param(name))
	}
	return &yes
}

func (k *Kit) On(name string) bool {
	yes := k.Flag(name)
	return yes != nil && *yes
}

// QueuePosition reads a field with a position in a queue. Besides the formats of the use cases, it accepts times as pages display them.
func (k *Kit) QueuePosition(name string) string {
	for _, layout := range []string{stampLayout, time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, strings.Replace(k.Param(name), " UTC", " +00:00", 1), time.Local); err == nil {
			return t.Format(time.RFC3339)
		}
	}
	return k.Param(name)
}

func (k *Kit) QueuePositionHint() string {
	return k.T("Enter earliest, latest, an offset, an age such as 90m, or a time such as %s. A time is read in the server's zone, %s.",
		k.now().Local().Format("2006-01-02 15:04"), k.Zone())
}

// Pairs parses lines of name=value, and returns the differences from old. A removed name has the value "".
func (k *Kit) Pairs(field string, old map[string]string) map[string]string {
	if !k.r.Form.Has(field) {
		return nil
	}
	changed := map[string]string{}
	for name := range old {
		changed[name] = ""
	}
	maps.Copy(changed, k.AllPairs(field))
	maps.DeleteFunc(changed, func(name, value string) bool { return old[name] == value })
	return changed
}

// AllPairs parses lines of name=value, and keeps those with an empty value.
func (k *Kit) AllPairs(field string) map[string]string {
	pairs := map[string]string{}
	for line := range strings.Lines(k.Param(field)) {
		if name, value, ok := strings.Cut(line, "="); ok {
			pairs[strings.TrimSpace(name)] = strings.TrimSpace(value)
		} else if line = strings.TrimSpace(line); line != "" {
			k.Reject("%s: %.40q does not have the form name=value.", field, line)
		}
	}
	return pairs
}

// Field returns a form field that keeps the user's input.
func (k *Kit) Field(label Phrase, name, preset string) ui.Field {
	if k.r.Form.Has(name) {
		preset = k.r.Form.Get(name)
	}
	return ui.Field{Label: k.T(label), Name: name, Value: shownParam(name, preset)}
}

func (k *Kit) NumberField(label Phrase, name string, preset int64) ui.Field {
	return k.Field(label, name, Digits(preset)).As("number").Needed()
}

func (k *Kit) PairsField(label Phrase, name string, preset map[string]string) ui.Field {
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(preset)) {
		lines = append(lines, key+"="+preset[key])
	}
	return k.Field(label, name, strings.Join(lines, "\n")).As("textarea").WithHint(k.T("One name=value on each line."))
}

// Password returns a password field, which is never prefilled.
func (k *Kit) Password(label Phrase, name, autocomplete string) ui.Field {
	return ui.Field{Label: k.T(label), Name: name, Type: "password", Autocomplete: autocomplete, Required: true}
}

func (k *Kit) Hidden(name string) ui.Field {
	return ui.Field{Name: name, Value: k.Param(name), Type: "hidden"}
}

func (k *Kit) Choice(label Phrase, name, preset string, options ...ui.Option) ui.Field {
	f := k.Field(label, name, preset)
	f.Options = options
	return f
}

func (k *Kit) Option(title Phrase, value string) ui.Option {
	return ui.Option{Value: value, Text: k.T(title)}
}

// NamedOptions offers values under their translated names.
func (k *Kit) NamedOptions(titles map[string]Phrase, values ...string) (list []ui.Option) {
	for _, value := range values {
		list = append(list, ui.Option{Value: value, Text: k.Named(titles, value)})
	}
	return list
}

// AnyOf returns a filter field that selects one of the values.
func (k *Kit) AnyOf(label Phrase, name string, titles map[string]Phrase, values ...string) ui.Field {
	return k.Choice(label, name, "", append([]ui.Option{k.Option("All", "")}, k.NamedOptions(titles, values...)...)...)
}

func (k *Kit) Toggle(label Phrase, name string, preset bool) ui.Field {
	return k.Choice(label, name, strconv.FormatBool(preset), k.Option("Yes", "true"), k.Option("No", "false"))
}

func (k *Kit) Filters(fields ...ui.Field) ui.Form {
	return ui.Form{Fields: fields, Submit: k.Link("Search", "")}
}
