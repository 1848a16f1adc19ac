package kubernetes

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

const (
	reconcileInterval = 2 * time.Second
	// outageTime is how long no pod must have been ready before pods are replaced regardless of the budget. It outlasts elections and restarts.
	outageTime = 30 * time.Second
)

// Controller replaces the pods of a StatefulSet whose update strategy is OnDelete. A rolling update would ignore the disruption budget.
// All its state is in Kubernetes, so it may be stopped at any time.
type Controller struct {
	API     *API
	Cluster Cluster
	Log     *slog.Logger

	reported map[string]string // the last message, by subject
	prepared string            // the UID of the pod for which PrepareStop has run
}

// Run reconciles until ctx ends.
func (c *Controller) Run(ctx context.Context) {
	c.reported = map[string]string{}
	for again := true; again; again = period.Sleep(ctx, reconcileInterval) {
		set, err := c.API.statefulSet(ctx, c.Cluster.Name)
		if err != nil {
			c.report(ctx, nil, "Rollout", "", err)
			continue
		}
		message, err := c.replaceNextPod(ctx, set)
		c.report(ctx, set, "Rollout", message, err)
		message, err = c.growVolumes(ctx, set)
		c.report(ctx, set, "Volumes", message, err)
	}
}

// report logs a message or an error, and records it as an event, unless it repeats the last one. set may be nil.
func (c *Controller) report(ctx context.Context, set *statefulSet, subject, message string, err error) {
	kind, level := "Normal", slog.LevelInfo
	if err != nil {
		kind, level, message = "Warning", slog.LevelWarn, err.Error()
	}
	if message == "" || message == c.reported[subject] || ctx.Err() != nil {
		return
	}
	c.reported[subject] = message
	c.Log.Log(ctx, level, "reconciled", "subject", subject, "state", message)
	if set == nil {
		return
	}
	if err := c.API.record(ctx, set, kind, subject, message); err != nil {
		c.Log.Warn("the event is not recorded", "error", err)
	}
}

func (c *Controller) growVolumes(ctx context.Context, set *statefulSet) (string, error) {
	size := Quantity(set.Metadata.Annotations[sizeAnnotation])
	grown, err := c.API.growVolumes(ctx, set, set.Spec.Replicas, size, false)
	if len(grown) == 0 {
		return "", err
	}
	return fmt.Sprintf("requested %s for %s", size, strings.Join(grown, ", ")), err
}

// replaceNextPod deletes at most one outdated pod, and says what it has done or waits for.
func (c *Controller) replaceNextPod(ctx context.Context, set *statefulSet) (string, error) {
	pods, err := c.API.pods(ctx, set)
	if err != nil || set.Status.ObservedGeneration < set.Metadata.Generation {
		return "", err
	}
	outdated := slices.DeleteFunc(slices.Clone(pods), func(p pod) bool {
		return p.terminating() || p.Metadata.Labels["controller-revision-hash"] == set.Status.UpdateRevision
	})
	terminating := slices.IndexFunc(pods, func(p pod) bool { return p.terminating() })
	if len(outdated) == 0 {
		if terminating >= 0 || len(pods) < set.Spec.Replicas {
			return "", nil
		}
		return "all pods have revision " + set.Status.UpdateRevision, nil
	}
	if i := slices.IndexFunc(outdated, func(p pod) bool { return !p.running() }); i >= 0 {
		return "replaces " + outdated[i].Metadata.Name + ", whose server does not run", c.API.deletePod(ctx, &outdated[i])
	}
	if terminating >= 0 {
		return "waits for " + pods[terminating].Metadata.Name + " to stop", nil
	}
	if inOutage(pods) { // the new revision may be the remedy
		return "replaces " + outdated[0].Metadata.Name + ", because no pod is ready", c.API.deletePod(ctx, &outdated[0])
	}
	next := &outdated[max(slices.IndexFunc(outdated, func(p pod) bool { return !p.ready() }), 0)]
	if i := slices.IndexFunc(pods, func(p pod) bool { return !p.ready() && p.Metadata.UID != next.Metadata.UID }); i >= 0 {
		return fmt.Sprintf("waits for %s to become ready; outdated pods: %d", pods[i].Metadata.Name, len(outdated)), nil
	}
	return c.evict(ctx, next)
}

// inOutage reports whether no pod has been ready for outageTime.
func inOutage(pods []pod) bool {
	return !slices.ContainsFunc(pods, func(p pod) bool {
		ready, since := p.readiness()
		return ready || time.Since(since) < outageTime
	})
}

func (c *Controller) evict(ctx context.Context, p *pod) (string, error) {
	name := p.Metadata.Name
	_, status, err := c.Cluster.connect(ctx)
	if err == nil {
		err = survivesWithout(status, name)
	}
	if err == nil && !p.hasPreStopHook() && c.prepared != p.Metadata.UID { // a pod of an older chart
		if err = c.Cluster.PrepareStop(ctx, name); err == nil {
			c.prepared = p.Metadata.UID
			return "", nil // the pause has outdated what was checked
		}
	}
	if err == nil {
		err = c.API.evict(ctx, p)
	}
	if err != nil {
		return "", fmt.Errorf("cannot replace %s yet: %w", name, err)
	}
	return "replaces " + name, nil
}
