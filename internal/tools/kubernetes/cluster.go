package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

const (
	brokerPort = 10911
	// statusTime bounds the wait for one node.
	statusTime = 5 * time.Second
	// minReplicas is the chart's minimum, so these pods exist whatever the scale.
	minReplicas = 3
)

// Cluster is the MetaQ cluster of a release.
type Cluster struct {
	Name   string                 // of the StatefulSet
	Domain string                 // of its headless service
	Secret func() (string, error) // the cluster secret, which the kubelet may replace
	Pause  time.Duration          // between the readiness of one node and the stop of the next
}

// connect returns a client of the first node that tells the status.
func (c Cluster) connect(ctx context.Context) (operator.Client, health.Status, error) {
	secret, err := c.Secret()
	if err != nil {
		return operator.Client{}, health.Status{}, err
	}
	var errs []error
	for i := range minReplicas {
		node := operator.Client{Address: fmt.Sprintf("%s-%d.%s:%d", c.Name, i, c.Domain, brokerPort), Secret: secret}
		limited, cancel := context.WithTimeout(ctx, statusTime)
		status, err := node.Status(limited)
		cancel()
		if err == nil {
			return node, status, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", node.Address, err))
	}
	return operator.Client{}, health.Status{}, fmt.Errorf("no node tells the status of the cluster: %w", errors.Join(errs...))
}

// survivesWithout says why the cluster cannot do without a pod, or nil.
func survivesWithout(status health.Status, pod string) error {
	for _, shard := range status.Shards {
		for _, node := range shard.Nodes {
			if strings.HasPrefix(node.Address, pod+".") && node.InSync() && shard.Survives < 1 {
				return fmt.Errorf("shard %s would have no majority: %s", shard.Name, status.Summary)
			}
		}
	}
	return nil
}

// PrepareStop waits until official clients have polled their routes, and so know the node that was restarted last. With a single shard their routes name
// only its leader, so the lead first moves away from the pod. The pause is kept even if that fails.
func (c Cluster) PrepareStop(ctx context.Context, pod string) error {
	node, status, err := c.connect(ctx)
	if err == nil && len(status.Shards) == 1 && strings.HasPrefix(status.Leader, pod+".") {
		limited, cancel := context.WithTimeout(ctx, statusTime)
		defer cancel()
		_, err = node.MoveLeader(limited, "", false)
	}
	period.Sleep(ctx, c.Pause)
	return err
}
