package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
)

// withoutInput are the attributes of topics that have no effect.
var withoutInput = []string{"queue.type", "reserve.time"}

// attributeFields has an input for each attribute of a topic, but those that are named. Fixed ones have an input only for a new topic.
func (v *view) attributeFields(old map[string]string, creating bool, except ...string) (fields []ui.Field) {
	for _, a := range admin.TopicAttributes() {
		if a.Fixed && !creating || slices.Contains(except, a.Name) || slices.Contains(withoutInput, a.Name) {
			continue
		}
		f := v.Field("Value", "attribute."+a.Name, old[a.Name]).Hinting(v.Lookup("attribute/"+a.Name, a.Help))
		f.Label = a.Name
		if a.Values != nil {
			f.Options = append([]ui.Option{v.Option("Not set", "")}, v.NamedOptions(nil, a.Values...)...)
		}
		if a.Default != "" {
			f.Hint += " " + v.T("Default: %s.", a.Default)
		}
		fields = append(fields, f)
	}
	return fields
}

// enteredAttributes returns those that differ from old. A removed one has the value "". The parameter attributes has lines of name=value.
func (v *view) enteredAttributes(old map[string]string) map[string]string {
	changed := map[string]string{}
	for field := range v.r.Form {
		if name, ok := strings.CutPrefix(field, "attribute."); ok && v.Param(field) != old[name] {
			changed[name] = v.Param(field)
		}
	}
	maps.Copy(changed, v.Pairs("attributes", old))
	return changed
}
