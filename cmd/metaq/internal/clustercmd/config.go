package clustercmd

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func newConfig() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config [NAME=VALUE…]",
		Short: "Show the settings of brokers, or change some while they run",
		Long: "Shows the settings of brokers, and where each value comes from; or changes those that are given. JSON has RocketMQ's names.\n" +
			"A change lasts over restarts, until NAME=unset takes it back or a file, variable or flag gives the setting a new value.\n" +
			"What cannot be changed while a broker runs is refused.",
		Example: "  metaq cluster config --broker broker-a\n  metaq cluster config retention-time=48h\n  metaq cluster config retention-time=unset",
	}
	server, output := cli.AdminFlags(cmd), cli.OutputFlag(cmd)
	name := cmd.Flags().String("broker", "", "only the broker of that `NAME`; the shards of a cluster can differ in permission and retention")
	sources := cmd.Flags().Bool("sources", false, "with --output json, list name, value and source of each setting")
	discard := cmd.Flags().Bool("discard", false, "give up the awaited messages that a new retention deletes")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		changes := map[string]string{}
		for _, a := range args {
			k, v, ok := strings.Cut(a, "=")
			if !ok || k == "" {
				return cli.Usagef("setting %q: `metaq cluster config NAME=VALUE` changes one, and `metaq cluster config` shows all%s", a, settingHint(a))
			}
			changes[k] = v
		}
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			brokers, err := c.Brokers(ctx)
			if err != nil {
				return err
			}
			if *name != "" {
				brokers = slices.DeleteFunc(slices.Clone(brokers), func(b admin.Broker) bool { return b.Name != *name })
			}
			if len(brokers) == 0 {
				return fmt.Errorf("broker %s %w", *name, admin.ErrNotThere)
			}
			if len(changes) == 0 {
				return showConfig(ctx, cmd, c, brokers, *output, *sources)
			}
			if *discard {
				changes[manage.DiscardKey] = "true"
			}
			if *name == "" {
				err = setOnAll(ctx, server, c, changes)
			} else if err = c.SetConfig(ctx, brokers[0].Addr, changes); err != nil {
				err = fmt.Errorf("broker %s: %w", *name, err)
			}
			if err != nil {
				return explainUnknown(err, changes)
			}
			for _, b := range brokers {
				cli.Done(cmd, "settings of %s changed", b.Name)
			}
			return nil
		})
	}
	return cmd
}

func showConfig(ctx context.Context, cmd *cobra.Command, c *admin.Client, brokers []admin.Broker, output cli.Format, sources bool) error {
	g := cli.Grid{Header: []any{"BROKER", "SETTING", "VALUE", "SOURCE", "ALSO KNOWN AS"}}
	all := map[string]any{}
	for _, b := range brokers {
		list, err := c.Settings(ctx, b.Addr)
		if err != nil {
			return err
		}
		values := map[string]string{}
		for _, s := range list {
			values[s.Name] = s.Value
		}
		for _, r := range settingRows(list) {
			g.Add(b.Name, r.name, cli.OrDash(r.value), r.source, cli.OrDash(r.otherName))
		}
		all[b.Name] = values
		if sources {
			all[b.Name] = list
		}
	}
	return cli.Print(cmd, output, all, g)
}

func setOnAll(ctx context.Context, server *cli.Admin, c *admin.Client, changes map[string]string) error {
	api, err := server.UseCases(ctx, c, "")
	switch {
	case err != nil:
		return err
	case api == nil:
		return c.SetConfigOfAll(ctx, changes)
	}
	return api.Do(ctx, http.MethodPatch, "/settings", changes, nil)
}

// explainUnknown names the settings that an unknown one may stand for. Only the server knows whether it has a setting.
func explainUnknown(err error, changes map[string]string) error {
	for name := range changes {
		if hint := settingHint(name); hint != "" && strings.Contains(err.Error(), fmt.Sprintf("there is no setting %q", name)) {
			return fmt.Errorf("there is no setting %q%s", name, hint)
		}
	}
	return err
}

func settingHint(word string) string {
	related := cli.RelatedSettings(word)
	if len(related) == 0 || related[0] == word {
		return ""
	}
	return fmt.Sprintf("; did you mean %s? `metaq help %s` explains it", strings.Join(related, " or "), related[0])
}
