package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/storage/entry"
)

// ineffectiveAttributes are the topic attributes that have no effect, and therefore get no form field.
var ineffectiveAttributes = []string{"queue.type", "reserve.time"}

// attributeFields returns a form field for each topic attribute that is not in except. Immutable attributes get a field only for a new
// topic.
func (v *view) attributeFields(old map[string]string, creating bool, except ...string) (fields []ui.Field) {
	for _, a := range admin.TopicAttributes() {
		if a.Fixed && !creating || slices.Contains(except, a.Name) || slices.Contains(ineffectiveAttributes, a.Name) {
			continue
		}
		f := v.Field("Value", "attribute."+a.Name, old[a.Name]).WithHint(v.Lookup("attribute/"+a.Name, a.Help))
		f.Label, f.Folded = a.Name, f.Value == "" && old[a.Name] == "" && a.Name != entry.AttributeRetentionTime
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

// enteredAttributes returns the submitted attributes that differ from old. A removed attribute has the value "". The parameter "attributes"
// has lines of name=value.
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
