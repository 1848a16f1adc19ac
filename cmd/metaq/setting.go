package main

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

// firstSetting is a setting of the first broker; it is empty if that has none of the name.
func firstSetting(ctx context.Context, c *admin.Client, api *cli.UseCases, name string) (admin.Setting, error) {
	var list []admin.Setting
	brokers, err := c.Brokers(ctx)
	switch {
	case err != nil:
	case api != nil:
		list, err = apiclient.All[admin.Setting](ctx, api, "/settings", 0)
	default:
		list, err = c.Settings(ctx, brokers[0].Addr)
	}
	if i := slices.IndexFunc(list, func(s admin.Setting) bool { return s.Name == name }); i >= 0 {
		return list[i], nil
	}
	return admin.Setting{}, err
}
