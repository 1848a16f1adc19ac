package main

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/client/admin"
)

// firstSetting is a setting of the first broker; it is empty if that has none of the name.
func firstSetting(ctx context.Context, c *admin.Client, name string) (admin.Setting, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return admin.Setting{}, err
	}
	list, err := c.Settings(ctx, brokers[0].Addr)
	if i := slices.IndexFunc(list, func(s admin.Setting) bool { return s.Name == name }); i >= 0 {
		return list[i], nil
	}
	return admin.Setting{}, err
}
