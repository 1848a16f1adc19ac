package console

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/confirm"
)

// The hidden fields of every action's form.
const (
	ticketField = "ticket" // names the submission, so that it has one effect
	shownField  = "shown"  // the state that the form has shown
)

// presetPrefix marks the values with which a form was filled among the other fields of its state.
const presetPrefix = "form."

// subjectState returns the state of the object in the page's path.
func (v *view) subjectState() confirm.State {
	path := strings.TrimPrefix(v.r.URL.Path, root)
	switch section := v.section(); {
	case v.r.PathValue("name") == "":
	case section == "topics", section == "queues":
		return v.Manage.StateOf(admission.Topic, v.name())
	case section == "groups":
		return v.Manage.StateOf(admission.Group, v.name())
	case strings.HasPrefix(path, "routing/bindings/"):
		b, _ := v.Routing.Binding(v.ctx, v.caller, v.name()) // the action reports an error
		return confirm.StateOf(map[string]any{"binding": b.Definition, "created": b.Created, "creator": b.Creator})
	case strings.HasPrefix(path, "routing/exchanges/"):
		e, _ := v.Routing.Exchange(v.caller, v.name())
		return confirm.StateOf(e.Exchange)
	case section == "people":
		users, _ := v.Access.Users(v.caller)
		if i := slices.IndexFunc(users, func(u access.User) bool { return u.Name == v.name() }); i >= 0 {
			return confirm.StateOf(users[i])
		}
	}
	return confirm.State{}
}

// stateOf returns what the empty form of an action shows: its subject, and the values of its fields.
func (v *view) stateOf(a *action) confirm.State {
	state := v.subjectState()
	maps.Copy(state, a.shows)
	for _, f := range a.fields {
		if f.Type != "hidden" {
			state[presetPrefix+f.Name] = f.Value
		}
	}
	return state
}

// withoutInput returns the view that has shown the form which is being submitted.
func (v *view) withoutInput() *view {
	empty := *v
	empty.r = v.r.Clone(v.ctx)
	empty.r.Form, empty.r.PostForm = v.r.URL.Query(), nil
	empty.Kit = kit.New(empty.r, v.Now)
	return &empty
}

// staleNotice says why a submission must not be carried out, if it comes from a form that is out of date. fresh is the action without input. The
// fields of a that the reader has not changed then get their present values.
func (v *view) staleNotice(a, fresh *action, now confirm.State) ui.Block {
	seen, ok := confirm.Parse(v.Param(shownField))
	if !ok {
		return nil
	}
	changes := now.Since(seen)
	if len(changes) == 0 {
		if v.once.Covers(v.Param(ticketField)) {
			return nil
		}
		v.status = http.StatusConflict
		return ui.Notice{
			Tone: ui.Warn, Title: v.T("This form is too old"),
			Text: v.T("Nothing was changed now. The server cannot tell whether you have submitted this form before: check that, and then confirm again."),
		}
	}
	for i, f := range a.fields {
		k := slices.IndexFunc(fresh.fields, func(other ui.Field) bool { return other.Name == f.Name })
		if k >= 0 && (f.Type == "hidden" || confirm.Short(strings.ReplaceAll(f.Value, "\r\n", "\n")) == seen[presetPrefix+f.Name]) {
			a.fields[i].Value = fresh.fields[k].Value
		}
	}
	ofSubject := slices.DeleteFunc(slices.Clone(changes), func(d confirm.Difference) bool { return strings.HasPrefix(d.Field, presetPrefix) })
	if len(ofSubject) > 0 { // the form's values repeat those
		changes = ofSubject
	}
	n := ui.Notice{Tone: ui.Warn, Title: v.T("This has changed since you opened the page"), Text: v.T("Nothing was done. The page now shows the present state.")}
	for _, d := range kit.Head(changes, kit.CardRows) {
		n.Facts = append(n.Facts, ui.Fact{Label: strings.TrimPrefix(d.Field, presetPrefix), Value: kit.Mono(v.orNone(d.Was) + " → " + v.orNone(d.Is))})
	}
	v.status = http.StatusConflict
	return n
}

func (v *view) orNone(value string) string {
	if value == "" {
		return v.T("Not set")
	}
	return value
}
