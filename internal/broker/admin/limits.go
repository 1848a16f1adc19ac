package admin

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

// storedLimit converts a value of a limit to its canonical form.
func storedLimit(attribute string) func(string) string {
	return func(value string) string {
		if stored, err := limitconfig.Canonical(attribute, value); err == nil {
			return stored
		}
		return value
	}
}

// checkLimits refuses wrong values of limits. An unchanged value passes, because older releases have stored any attribute of a group.
func checkLimits(before, after map[string]string) error {
	for _, name := range []string{limitconfig.Messages, limitconfig.Bytes, limitconfig.Size, diskbudget.Attribute} {
		value, set := after[name]
		if old, was := before[name]; !set || was && old == value {
			continue
		}
		var err error
		if name == diskbudget.Attribute {
			_, err = diskbudget.ParseLimit(value)
		} else {
			_, err = limitconfig.Canonical(name, value)
		}
		if err != nil {
			return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
		}
	}
	return nil
}

// requireLimitFormat raises the data format for a new limit that older releases would ignore. It fails while a node runs such a release.
func (a *Admin) requireLimitFormat(ctx context.Context, before, after map[string]string) error {
	if before[limitconfig.Messages] == after[limitconfig.Messages] || !limitconfig.NeedsDataFormat(after) {
		return nil
	}
	return a.f.Store.RequireFormat(ctx, limitconfig.DataFormat)
}
