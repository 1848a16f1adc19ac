package main

import (
	"context"
	"slices"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

// firstSetting returns the value of a setting on the first broker, or "" if that broker has no such setting.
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
