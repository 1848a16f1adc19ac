package kubernetes

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// object is JSON for the API server.
type object = map[string]any

type metadata struct {
	Name, UID           string
	Generation          int64
	Labels, Annotations map[string]string
	DeletionTimestamp   time.Time
}

type statefulSet struct {
	Metadata metadata
	Spec     struct {
		Replicas             int
		Selector             struct{ MatchLabels map[string]string }
		VolumeClaimTemplates []claim
		UpdateStrategy       struct{ RollingUpdate object }
	}
	Status struct {
		ObservedGeneration int64
		UpdateRevision     string
	}
}

// selector is the query that lists the set's pods and volume claims.
func (s *statefulSet) selector() string {
	var terms []string
	for label, value := range s.Spec.Selector.MatchLabels {
		terms = append(terms, label+"="+value)
	}
	return "?labelSelector=" + url.QueryEscape(strings.Join(terms, ","))
}

// ordinal returns the number in a name such as PREFIX2 or PREFIX2.DOMAIN, or -1.
func ordinal(name, prefix string) int {
	rest, found := strings.CutPrefix(name, prefix)
	rest, _, _ = strings.Cut(rest, ".")
	if number, err := strconv.Atoi(rest); found && err == nil {
		return number
	}
	return -1
}

type pod struct {
	Metadata metadata
	Spec     struct {
		Containers []struct{ Lifecycle struct{ PreStop object } }
	}
	Status struct {
		Conditions []struct {
			Type, Status       string
			LastTransitionTime time.Time
		}
		ContainerStatuses []struct {
			Name  string
			State struct{ Running object }
		}
	}
}

// readiness returns the condition Ready, and since when it has had that value.
func (p *pod) readiness() (ready bool, since time.Time) {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "True", c.LastTransitionTime
		}
	}
	return false, time.Time{}
}

func (p *pod) ready() bool {
	ready, _ := p.readiness()
	return ready
}

func (p *pod) terminating() bool { return !p.Metadata.DeletionTimestamp.IsZero() }

// running reports whether the server's process runs. Injected sidecars do not count.
func (p *pod) running() bool {
	for _, c := range p.Status.ContainerStatuses {
		if c.Name == "metaq" {
			return c.State.Running != nil
		}
	}
	return false
}

func (p *pod) hasPreStopHook() bool {
	for _, c := range p.Spec.Containers {
		if c.Lifecycle.PreStop != nil {
			return true
		}
	}
	return false
}

func (a *API) statefulSetPath(name string) string {
	return "/apis/apps/v1/namespaces/" + a.namespace + "/statefulsets/" + name
}

func (a *API) statefulSet(ctx context.Context, name string) (set *statefulSet, err error) {
	err = a.call(ctx, http.MethodGet, a.statefulSetPath(name), nil, &set)
	return set, err
}

// pods lists the pods of a set, the highest ordinal first.
func (a *API) pods(ctx context.Context, set *statefulSet) ([]pod, error) {
	var list struct{ Items []pod }
	err := a.call(ctx, http.MethodGet, a.core("pods")+set.selector(), nil, &list)
	number := func(p pod) int { return ordinal(p.Metadata.Name, set.Metadata.Name+"-") }
	pods := slices.DeleteFunc(list.Items, func(p pod) bool { return number(p) < 0 })
	slices.SortFunc(pods, func(a, b pod) int { return number(b) - number(a) })
	return pods, err
}

// deleteOptions keep a request from reaching a newer pod of the same name.
func (p *pod) deleteOptions() object { return object{"preconditions": object{"uid": p.Metadata.UID}} }

func (a *API) deletePod(ctx context.Context, p *pod) error {
	return a.call(ctx, http.MethodDelete, a.core("pods/"+p.Metadata.Name), p.deleteOptions(), nil)
}

// evict deletes a pod if the disruption budget allows it. The API server decides that atomically, also against a drain.
// The request outlasts ctx: an eviction that is cut off may use up the budget without deleting the pod, which blocks all evictions for two minutes.
func (a *API) evict(ctx context.Context, p *pod) error {
	eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": p.Metadata.Name}, "deleteOptions": p.deleteOptions()}
	return a.call(context.WithoutCancel(ctx), http.MethodPost, a.core("pods/"+p.Metadata.Name+"/eviction"), eviction, nil)
}

// record adds an event to a set, which `kubectl describe` shows.
func (a *API) record(ctx context.Context, set *statefulSet, kind, reason, message string) error {
	now := time.Now().UTC().Format(time.RFC3339)
	return a.call(ctx, http.MethodPost, a.core("events"), object{
		"metadata":       object{"generateName": set.Metadata.Name + "-"},
		"involvedObject": object{"apiVersion": "apps/v1", "kind": "StatefulSet", "namespace": a.namespace, "name": set.Metadata.Name, "uid": set.Metadata.UID},
		"source":         object{"component": "metaq-controller"},
		"type":           kind, "reason": reason, "message": message, "firstTimestamp": now, "lastTimestamp": now,
	}, nil)
}
