package limiting

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Auto is the value of manage.DegradationStep that lets each node choose its degradation level.
const Auto = "auto"

// Degradation is how far the nodes have reduced other work to keep sends fast.
type Degradation struct {
	Setting string     `json:"setting" doc:"The setting degradation-step: auto, or the step that is pinned."`
	Nodes   []NodeStep `json:"nodes" doc:"As of the last sample."`
	Down    []string   `json:"down,omitempty" doc:"Nodes that did not answer."`
}

// Outdated reports whether a node was sampled before the last change of the setting.
func (d Degradation) Outdated() bool {
	return slices.ContainsFunc(d.Nodes, func(n NodeStep) bool {
		return n.Pinned != (d.Setting != Auto) || n.Pinned && strconv.Itoa(n.Step) != d.Setting
	})
}

// NodeStep is the degradation level of one node.
type NodeStep struct {
	Node       string    `json:"node"`
	Step       int       `json:"step" doc:"0 to 4. Each step includes those before it."`
	Effect     string    `json:"effect"`
	Pinned     bool      `json:"pinned"`
	Since      time.Time `json:"since,omitzero"`
	WaitMillis float64   `json:"wait_ms" doc:"The mean time that sends have lately waited for their commit."`
	Pace       int64     `json:"pace,omitempty" doc:"At steps 3 and 4: bytes a second for each paced topic in a shard, where a message counts 1 KiB more than its body."`
	HeldBytes  int64     `json:"held_bytes" doc:"Of the sends that wait for a limit."`
}

// Degradation returns the degradation level of each node.
func (s *Service) Degradation(ctx context.Context, c *broker.Caller) (Degradation, error) {
	settings, err := s.Manage.Settings(ctx, c)
	if err != nil {
		return Degradation{}, err
	}
	latest := s.Samples.Latest()
	d := Degradation{Setting: Auto, Down: slices.Sorted(maps.Keys(latest.Down))}
	if i := slices.IndexFunc(settings, func(s manage.Setting) bool { return s.Name == manage.DegradationStep }); i >= 0 {
		d.Setting = settings[i].Value
	}
	for _, r := range latest.Replicas {
		x := r.Degradation
		if r.Failure == "" && !slices.ContainsFunc(d.Nodes, func(n NodeStep) bool { return n.Node == r.Node }) {
			d.Nodes = append(d.Nodes, NodeStep{r.Node, x.Step, limitconfig.StepText(x.Step), x.Pinned, x.Since.UTC(), 1000 * x.Wait.Seconds(), x.Pace, r.HeldBytes})
		}
	}
	slices.SortFunc(d.Nodes, func(a, b NodeStep) int { return strings.Compare(a.Node, b.Node) })
	return d, nil
}

// Steps lists Auto, followed by the degradation levels that can be pinned.
func Steps() []string {
	steps := []string{Auto}
	for step := range limitconfig.StepTexts {
		steps = append(steps, strconv.Itoa(step))
	}
	return steps
}

// CheckStep returns an error unless step is Auto or a degradation level.
func CheckStep(step string) error {
	if !slices.Contains(Steps(), step) {
		return invalid("the step is %.40q, but it has to be one of %s", step, strings.Join(Steps(), ", "))
	}
	return nil
}

// Pin fixes all nodes at a degradation level or, with Auto, lets each node choose again.
func (s *Service) Pin(ctx context.Context, c *broker.Caller, step string) error {
	if err := cmp.Or(s.Manage.Admit(c, admission.Operate, admission.Cluster.Any()), CheckStep(step)); err != nil {
		return err
	}
	return s.Manage.PinDegradation(ctx, c, step)
}
