package manage

import (
	"context"
	"maps"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// Setting is a server setting with its value.
type Setting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source" doc:"Where the value comes from."`
}

// Settings lists this node's settings, by name.
func (m *Service) Settings(_ context.Context, c *broker.Caller) (list []Setting, _ error) {
	if err := m.Admit(c, admission.View, admission.Cluster.Any()); err != nil || m.opts.Settings == nil {
		return nil, err
	}
	for _, s := range m.opts.Settings() {
		list = append(list, Setting{s.Name, s.Value, s.Source})
	}
	return list, nil
}

var settingsOp = defineChange("change-settings", func(ctx context.Context, s Shard, values map[string]string) (done struct{}, _ error) {
	if s.m.opts.Set == nil {
		return done, refusal.New(refusal.Unsupported, "settings cannot be changed at run time")
	}
	return done, s.m.opts.Set(ctx, values, s.Caller)
})

// ChangeSettings changes settings on all nodes: all of them, or none. See [DiscardKey] for discard.
func (m *Service) ChangeSettings(ctx context.Context, c *broker.Caller, values map[string]string, discard bool) error {
	if discard && len(values) > 0 {
		values = maps.Clone(values)
		values[DiscardKey] = "true"
	}
	_, err := settingsOp.Admitted(ctx, m, c, admission.Configure, admission.Cluster.Any(), m.Control(), values)
	return err
}

// DegradationStep is the name of the setting that pins a degradation level.
const DegradationStep = "degradation-step"

// PinDegradation sets the degradation level. Unlike other settings, it needs only the operator role.
func (m *Service) PinDegradation(ctx context.Context, c *broker.Caller, step string) error {
	_, err := settingsOp.Admitted(ctx, m, c, admission.Operate, admission.Cluster.Any(), m.Control(), map[string]string{DegradationStep: step})
	return err
}
