package accesscmd

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/access"
)

func newRule() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{Use: "rule", Short: "Set, list and delete the rules that say what a key may do", Example: "  metaq access rule list"})
	cmd.AddCommand(newRuleDelete(), newRuleList(), newRuleSet())
	return cmd
}

func newRuleSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set USER RESOURCE...", Short: "Allow or deny actions on topics, groups or the cluster",
		Long: "Sets one rule for each resource, in place of the user's rule with the same policy and resource.\n" +
			"A resource is *, or Topic:, Group: or Cluster: with a name, a prefix such as orders*, or *. Consuming needs sub on the topic and on the group.",
		Example: "  metaq access rule set shop Topic:orders --actions pub\n  metaq access rule set billing 'Topic:shop-*' Group:billing --actions sub --from 10.1.0.0/16",
	}
	f := cmd.Flags()
	actions := f.StringSlice("actions", nil, "`ACTIONS`, with commas: pub, sub, create, update, delete, get, list or all")
	sources := f.StringSlice("from", nil, "only for clients at these `ADDRESSES` or networks")
	deny, policy := f.Bool("deny", false, "deny the actions"), f.String("policy", "custom", "`POLICY`: custom, or default for a rule that counts only where nothing else does")
	return cli.SetupAPICommand(cmd, cobra.MinimumNArgs(2), func(ctx context.Context, c cli.Call) error {
		if len(*actions) == 0 {
			return cli.Usagef("give --actions, such as pub or pub,sub")
		}
		var rules []access.Rule
		for _, resource := range c.Args[1:] {
			r := access.Rule{Policy: *policy, Resource: resource, Actions: *actions, Sources: *sources}
			if *deny {
				r.Decision = admission.Deny
			}
			r, err := r.Normalize()
			if err != nil {
				return cli.Usagef("%w", err)
			}
			rules = append(rules, r)
		}
		if err := c.Do(ctx, http.MethodPost, userPath(c.Args[0])+"/rules", map[string]any{"rules": rules}, nil); err != nil {
			return err
		}
		for _, r := range rules {
			cli.Done(c.Cmd, "%s has the rule %s", c.Args[0], r.String())
		}
		return nil
	})
}

func newRuleList() *cobra.Command {
	cmd := &cobra.Command{Use: "list [USER]", Short: "List rules", Example: "  metaq access rule list shop"}
	return cli.SetupAPICommand(cmd, cobra.MaximumNArgs(1), func(ctx context.Context, c cli.Call) error {
		list, err := apiclient.All[access.UserRules](ctx, c.Client, "/rules"+userFilter(c.Args), 0)
		if err != nil {
			return err
		}
		g := cli.Grid{Header: []any{"USER", "POLICY", "RESOURCE", "ACTIONS", "DECISION", "FROM"}}
		for _, u := range list {
			for _, r := range u.Rules {
				decision := r.Decision
				if r.Dormant() {
					decision += " (dormant until it is set again)"
				}
				g.Add(u.User, r.Policy, oneLine(r.Resource), strings.Join(r.Actions, ","), decision, cli.OrDash(oneLine(strings.Join(r.Sources, ","))))
			}
		}
		return cli.Print(cmd, c.Format, list, g)
	})
}

func newRuleDelete() *cobra.Command {
	cmd := &cobra.Command{Use: "delete USER [RESOURCE]", Short: "Delete a user's rules for a resource, or all of them", Example: "  metaq access rule delete shop Topic:orders"}
	policy, all := cmd.Flags().String("policy", "", "only of this `POLICY`: custom or default"), cmd.Flags().Bool("all", false, "for all resources")
	return cli.SetupAPICommand(cmd, cobra.RangeArgs(1, 2), func(ctx context.Context, c cli.Call) error {
		resource := append(c.Args, "")[1]
		if *all == (resource != "") {
			return cli.Usagef("give either a resource such as Topic:orders, or --all")
		}
		return c.Change(ctx, http.MethodDelete, userPath(c.Args[0])+"/rules?"+url.Values{"policy": {*policy}, "resource": {resource}}.Encode(), nil, "deleted")
	})
}

// firstRuleFlags gives a command the flags for the usual rules of a service. The result returns those rules.
func firstRuleFlags(cmd *cobra.Command) func() []access.Rule {
	f := cmd.Flags()
	pub := f.StringSlice("pub", nil, "`TOPICS` to which a service may publish; a name may end with *")
	sub := f.StringSlice("sub", nil, "`TOPICS` that a service may consume")
	groups := f.StringSlice("group", nil, "`GROUPS` as which a service may consume")
	return func() (rules []access.Rule) {
		index := map[string]int{}
		allow := func(action, kind string, names []string) {
			for _, name := range names {
				i, ok := index[kind+name]
				if !ok {
					i = len(rules)
					index[kind+name], rules = i, append(rules, access.Rule{Resource: kind + name})
				}
				rules[i].Actions = append(rules[i].Actions, action)
			}
		}
		allow("Pub", "Topic:", *pub)
		allow("Sub", "Topic:", *sub)
		allow("Sub", "Group:", *groups)
		return rules
	}
}
