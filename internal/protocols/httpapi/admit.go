package httpapi

import (
	"net/http"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/message"
)

// admitRoute enforces the row of a route in routeRules, before the body is read. It leaves the names in the body, and the owner of a resource, to
// the use case.
func (a *API) admitRoute(c *broker.Caller, rule routeRule, r *http.Request) error {
	on := rule.resourceOf(r).OwnedBy(c.User)
	if a.opts.Manage.Permits(c, rule.action, on) || rule.lesser != 0 && a.opts.Manage.Permits(c, rule.lesser, on) {
		return nil // Permits leaves it to the use case to count a request that is only observed
	}
	return a.opts.Manage.Admit(c, rule.action, on)
}

// resourceOf returns the resource that the URL of a request names.
func (rule routeRule) resourceOf(r *http.Request) admission.Resource {
	topic, group := r.PathValue("topic"), r.PathValue("group")
	if rule.action == admission.Consume {
		group = r.URL.Query().Get("group")
	}
	switch {
	case rule.resource == admission.Topic && topic != "":
		return admission.Topic.Named(topic)
	case rule.resource == admission.Topic && group != "":
		return admission.Topic.Named(message.DLQTopic(group))
	case rule.resource == admission.Group && group != "":
		return admission.Consumption(group, topic)
	case r.PathValue("exchange") != "":
		return admission.Exchange.Named(r.PathValue("exchange"))
	}
	named := rule.resource == admission.Topic || rule.resource == admission.Group || rule.resource == admission.Exchange
	return admission.Resource{Kind: rule.resource, Unresolved: named}
}

// readmit authorizes a request again after it has waited, using the request's original credential.
func (a *API) readmit(x *exchange) error {
	c, err := a.Caller(x.r)
	if err != nil {
		return err
	}
	return a.admitRoute(c, x.rule, x.r)
}

// Actions returns the action of each route, by its method and its path below [Prefix].
func Actions() map[string]admission.Action {
	actions := map[string]admission.Action{}
	for route, rule := range routeRules {
		actions[route] = rule.action
	}
	return actions
}
