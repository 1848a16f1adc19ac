package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// Upgrade describes the desired state of a Helm release.
type Upgrade struct {
	API      *API
	Cluster  Cluster
	Replicas int
	Volumes  *Volumes // nil in a rollback, which leaves volumes as they are
	Progress func(string)
}

// Volumes are the chart's values under the key "storage".
type Volumes struct {
	Size      Quantity
	ClaimSize Quantity // in the claim template
	Class     string
}

// Prepare checks the upgrade, and then removes the nodes beyond Replicas from the cluster, with their volumes. It may be repeated.
func (u Upgrade) Prepare(ctx context.Context) error {
	set, err := u.API.statefulSet(ctx, u.Cluster.Name)
	if hasStatus(err, http.StatusNotFound) { // Argo CD runs the hook before the first installation too
		return nil
	}
	if err == nil && u.Volumes != nil {
		err = u.checkVolumes(ctx, set)
	}
	if err == nil && set.Spec.UpdateStrategy.RollingUpdate != nil {
		// Kubernetes has added this default to the set of an older chart. OnDelete forbids it, and server-side apply cannot remove it.
		err = u.API.call(ctx, http.MethodPatch, u.API.statefulSetPath(u.Cluster.Name), object{"spec": object{"updateStrategy": object{"rollingUpdate": nil}}}, nil)
	}
	if err != nil || u.Replicas >= set.Spec.Replicas {
		return err
	}
	if err := u.removeNodes(ctx); err != nil {
		return fmt.Errorf("cannot scale down to %d: %w", u.Replicas, err)
	}
	return u.deleteVolumes(ctx, set)
}

func (u Upgrade) checkVolumes(ctx context.Context, set *statefulSet) error {
	if len(set.Spec.VolumeClaimTemplates) == 0 {
		return errors.New("the StatefulSet has no claim template, so it is not the chart's")
	}
	want, template := u.Volumes, set.Spec.VolumeClaimTemplates[0]
	size := cmp.Or(Quantity(set.Metadata.Annotations[sizeAnnotation]), template.size())
	switch {
	case want.Size.bytes() < size.bytes():
		return fmt.Errorf("storage.size is %s, but volumes cannot shrink: give at least %s", want.Size, size)
	case want.ClaimSize.bytes() != template.size().bytes():
		return fmt.Errorf("the claim template of a StatefulSet cannot change: set storage.initialSize to %s", template.size())
	case want.Class != template.Spec.StorageClassName:
		return fmt.Errorf("storage.className cannot change from %q to %q", template.Spec.StorageClassName, want.Class)
	case want.Size.bytes() == size.bytes():
		return nil
	}
	_, err := u.API.growVolumes(ctx, set, u.Replicas, want.Size, true)
	return err
}

// removeNodes tries all removals before it begins the first.
func (u Upgrade) removeNodes(ctx context.Context) error {
	node, status, err := u.Cluster.connect(ctx)
	if err != nil {
		return err
	}
	var leaving []string
	for _, member := range status.Nodes {
		switch {
		case ordinal(member.Address, u.Cluster.Name+"-") >= u.Replicas:
			leaving = append(leaving, member.Address)
		case !member.IsHealthy():
			return fmt.Errorf("%s is not ready, and would be needed", member.Address)
		}
	}
	slices.Sort(leaving)
	node.Progress = u.Progress
	for _, dryRun := range []bool{true, false} {
		for _, address := range slices.Backward(leaving) {
			outcome, err := node.Remove(ctx, address, dryRun)
			if err != nil {
				return err
			}
			u.Progress(outcome)
		}
	}
	return nil
}

// deleteVolumes deletes the claims of removed nodes, because a later pod of the same name must begin empty. Kubernetes keeps each until its pod is gone.
func (u Upgrade) deleteVolumes(ctx context.Context, set *statefulSet) error {
	claims, err := u.API.claims(ctx, set)
	if err != nil {
		return err
	}
	for _, c := range claims {
		if number := c.ordinal(set); number >= u.Replicas && number < set.Spec.Replicas {
			if err := u.API.call(ctx, http.MethodDelete, u.API.core("persistentvolumeclaims/"+c.Metadata.Name), nil, nil); err != nil {
				return err
			}
			u.Progress("volume " + c.Metadata.Name + " is deleted")
		}
	}
	return nil
}
