package console

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/operations/manage"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// name is that of the thing in the page's path.
func (v *view) name() string { return v.r.PathValue("name") }

// ref is the message in the page's path.
func (v *view) ref() (manage.Ref, error) {
	position, err := strconv.ParseInt(v.r.PathValue("position"), 10, 64)
	if err != nil || position < 0 {
		_, err = v.notFound()
	}
	return manage.Ref{Shard: v.r.PathValue("shard"), Position: position}, err
}

// param is a field of the form or a parameter of the address.
func (v *view) param(name string) string { return strings.TrimSpace(v.r.Form.Get(name)) }

func (v *view) reject(format phrase, args ...any) {
	if v.badInput == nil {
		v.badInput = v.invalid(format, args...)
	}
}

// optional reads a whole number; nil if the field is empty. See view.badInput.
func (v *view) optional(name string) *int32 {
	if v.param(name) == "" {
		return nil
	}
	n, err := strconv.ParseUint(v.param(name), 10, 31)
	if err != nil {
		v.reject("%s: %.40q is not a whole number from 0 to 2147483647.", name, v.param(name))
	}
	return new(int32(n))
}

// whole is optional with 0 for an empty field.
func (v *view) whole(name string) int64 {
	if n := v.optional(name); n != nil {
		return int64(*n)
	}
	return 0
}

func (v *view) decimal(name string) float64 {
	x, err := strconv.ParseFloat(cmp.Or(v.param(name), "0"), 64)
	if err != nil {
		v.reject("%s: %.40q is not a number.", name, v.param(name))
	}
	return x
}

// flag reads a toggle; nil if the form lacks it.
func (v *view) flag(name string) *bool {
	if v.param(name) == "" {
		return nil
	}
	yes, err := strconv.ParseBool(v.param(name))
	if err != nil {
		v.reject("%s: %.40q is neither true nor false.", name, v.param(name))
	}
	return &yes
}

func (v *view) on(name string) bool {
	yes := v.flag(name)
	return yes != nil && *yes
}

// place reads a place in a queue. Beside what the use cases take, it takes times as pages show them.
func (v *view) place(name string) string {
	for _, layout := range []string{time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, v.param(name), time.Local); err == nil {
			return t.Format(time.RFC3339)
		}
	}
	return v.param(name)
}

func (v *view) placeHint() string {
	return v.T("A position is earliest, latest, an offset, an age such as 90m, or a time such as %s.", v.Now().Local().Format("2006-01-02 15:04"))
}

// pairs reads lines of name=value as a change of old: what is unchanged is left out, and what is gone has the value "".
func (v *view) pairs(field string, old map[string]string) map[string]string {
	if !v.r.Form.Has(field) {
		return nil
	}
	changed := map[string]string{}
	for name := range old {
		changed[name] = ""
	}
	for line := range strings.Lines(v.param(field)) {
		if name, value, ok := strings.Cut(line, "="); ok {
			changed[strings.TrimSpace(name)] = strings.TrimSpace(value)
		} else if line = strings.TrimSpace(line); line != "" {
			v.reject("%s: %.40q does not have the form name=value.", field, line)
		}
	}
	maps.DeleteFunc(changed, func(name, value string) bool { return old[name] == value })
	return changed
}

// field is an input that keeps what the reader has entered.
func (v *view) field(label phrase, name, preset string) ui.Field {
	if v.r.Form.Has(name) {
		preset = v.r.Form.Get(name)
	}
	return ui.Field{Label: v.T(label), Name: name, Value: preset}
}

func (v *view) numberField(label phrase, name string, preset int64) ui.Field {
	return v.field(label, name, digits(preset)).As("number").Needed()
}

func (v *view) pairsField(label phrase, name string, preset map[string]string) ui.Field {
	var lines []string
	for _, key := range slices.Sorted(maps.Keys(preset)) {
		lines = append(lines, key+"="+preset[key])
	}
	return v.field(label, name, strings.Join(lines, "\n")).As("textarea").Hinting(v.T("One name=value on each line."))
}

// password is an input that is never filled in.
func (v *view) password(label phrase, name, autocomplete string) ui.Field {
	return ui.Field{Label: v.T(label), Name: name, Type: "password", Autocomplete: autocomplete, Required: true}
}

func (v *view) hidden(name string) ui.Field {
	return ui.Field{Name: name, Value: v.param(name), Type: "hidden"}
}

func (v *view) choice(label phrase, name, preset string, options ...ui.Option) ui.Field {
	f := v.field(label, name, preset)
	f.Options = options
	return f
}

func (v *view) option(title phrase, value string) ui.Option {
	return ui.Option{Value: value, Text: v.T(title)}
}

// options offers values under their translated names.
func (v *view) options(names map[string]phrase, values ...string) (list []ui.Option) {
	for _, value := range values {
		list = append(list, ui.Option{Value: value, Text: v.named(names, value)})
	}
	return list
}

// anyOf is a filter by one of some values.
func (v *view) anyOf(label phrase, name string, names map[string]phrase, values ...string) ui.Field {
	return v.choice(label, name, "", append([]ui.Option{v.option("All", "")}, v.options(names, values...)...)...)
}

func (v *view) toggle(label phrase, name string, preset bool) ui.Field {
	return v.choice(label, name, strconv.FormatBool(preset), v.option("Yes", "true"), v.option("No", "false"))
}

func (v *view) filters(fields ...ui.Field) ui.Form {
	return ui.Form{Fields: fields, Submit: v.link("Search", "")}
}
