package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
)

// versionOf names the version of a client, with its protocol unless that is the classic one.
func versionOf(m *admin.Member) string {
	return clients.WithProtocol(cmp.Or(m.Release, clients.VersionName(m.Version)), m.Protocol)
}

func newGroupMembers() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "members GROUP",
		Short:   "List the members of a group and their subscriptions",
		Example: "  metaq group members billing",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}
	server, output := cli.RemoteFlags(cmd), cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return server.Run(cmd, func(ctx context.Context, c *admin.Client) error {
			m, err := c.Members(ctx, args[0])
			if err == nil && len(m.Members) == 0 {
				err = cli.ClassicDirectory(c).Require(ctx)
			}
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"CLIENT", "ADDRESS", "LANGUAGE", "VERSION", "BROKERS"}}
			for _, member := range m.Members {
				g.Add(member.ClientID, member.Addr, member.Language, versionOf(&member), strings.Join(member.Brokers, " "))
			}
			if err := cli.Print(cmd, *output, m, g); err != nil || *output != cli.FormatTable {
				return err
			}
			if len(m.Members) == 0 {
				cli.Done(cmd, "nobody is connected; consumers over HTTP, and Kafka's that assign partitions themselves, are never listed")
				return nil
			}
			s := cli.Grid{Header: []any{"SUBSCRIPTION", "EXPRESSION", "TYPE"}}
			for _, topic := range m.Subscriptions {
				s.Add(topic.Topic, topic.Expression, topic.Type)
			}
			fmt.Fprintln(cmd.OutOrStdout())
			if err := cli.Print(cmd, *output, nil, s); err != nil {
				return err
			}
			for _, conflict := range m.Conflicts {
				fmt.Fprintf(cmd.OutOrStdout(), "\nwarning: %s\n", cli.Escape(cli.ShowNames(cmd, conflict)))
			}
			if traits := admission.TraitsOf(m.Members[0].Protocol); traits.Coordinated || traits.Memberless { // the server does not learn where such a member begins
				return nil
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "\n%s %s, new groups from %s\n", cli.Escape(m.Type), cli.Escape(m.Model), cli.Escape(m.From))
			return err
		})
	}
	return cmd
}
