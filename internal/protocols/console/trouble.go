package console

import (
	"net/http"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/protocols/console/ui"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// fail shows an error that concerns the whole request, and sets its status.
func (v *view) fail(err error) ui.Block {
	v.status = problem.Of(err).Status
	return v.errorBlock(err)
}

// errorBlock shows an error, with its cause and a next step, in place of a part of the page.
func (v *view) errorBlock(err error) ui.Block {
	near := v.suggestion(err)
	if near.URL == "" { // the name is not in the address, so no link can replace it
		err = v.Manage.Suggest(v.caller, err)
	}
	p := problem.Of(err)
	title, next := v.advice(p.Status)
	n := ui.Notice{Tone: ui.Bad, Title: title, Text: v.withShownNames(p.Cause), Actions: []ui.Link{near}}
	if p.Limit != "" {
		n.Facts = append(n.Facts, v.Fact("Limit", kit.Text(p.Limit)))
	}
	if p.Setting != "" {
		n.Facts = append(n.Facts, v.Fact("Setting", kit.Mono(p.Setting)))
	}
	if refusal.Of(err).Next != "" || p.Setting != "" { // the server knows better than the status
		next = p.Next
	}
	n.Facts = append(n.Facts, v.Fact("Next step", kit.Prose(next)))
	if p.Status == http.StatusInternalServerError && v.r.Context().Err() == nil {
		v.Log.Warn("a request of the console failed", "path", v.r.URL.Path, "error", err)
	}
	return n
}

// advice returns a generic title and next step for an HTTP error status.
func (v *view) advice(status int) (title, next string) {
	switch {
	case status == http.StatusUnauthorized:
		return v.T("Not signed in"), v.T("Check your name and password. An administrator can give you a new password.")
	case status == http.StatusForbidden:
		return v.T("Not allowed"), v.T("Ask an administrator for the role or the approval that this needs.")
	case status == http.StatusNotFound:
		return v.T("Not found"), v.T("Check the spelling. It may have been deleted, or may have expired.")
	case status == http.StatusConflict:
		return v.T("Not possible now"), v.T("Go back and look at the current state.")
	case status == http.StatusTooManyRequests || status >= http.StatusInternalServerError:
		return v.T("No answer"), v.T("Try again in a moment. If it persists, look at the nodes and the server's log.")
	}
	return v.T("Refused"), v.T("Correct the input and try again.")
}

// missing returns a warning about shards that did not answer, if any, and stops the tables from claiming that they are empty.
func (v *view) missing(shards []string, tables ...*ui.Table) ui.Block {
	if len(shards) == 0 {
		return nil
	}
	for _, t := range tables {
		t.Empty = v.Empty("The shards that answered have nothing to show.", "metaq cluster status")
	}
	return ui.Notice{
		Tone: ui.Warn, Title: v.T("This page is incomplete"), Text: v.T("These shards did not answer: %s", strings.Join(shards, ", ")),
		Actions: []ui.Link{v.Link("Nodes", at("nodes"))},
	}
}
