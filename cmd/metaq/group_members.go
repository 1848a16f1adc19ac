package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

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
			if err != nil {
				return err
			}
			g := cli.Grid{Header: []any{"CLIENT", "ADDRESS", "LANGUAGE", "VERSION", "BROKERS"}}
			for _, member := range m.Members {
				g.Add(member.ClientID, member.Addr, member.Language, clientVersion(member.Version), strings.Join(member.Brokers, " "))
			}
			if err := cli.Print(cmd, *output, m, g); err != nil || *output != cli.FormatTable {
				return err
			}
			if len(m.Members) == 0 {
				cli.Done(cmd, "nobody is connected")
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
				fmt.Fprintf(cmd.OutOrStdout(), "\nwarning: %s\n", conflict)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "\n%s %s, new groups from %s\n", m.Type, m.Model, m.From)
			return err
		})
	}
	return cmd
}

// clientVersion names a version of the classic protocol: releases from 4.0.0 on are numbered evenly.
func clientVersion(ordinal int32) string {
	const first4, first5, perMinor, perPatch = 213, 413, 20, 2
	major, from := int32(4), ordinal-first4
	if ordinal >= first5 {
		major, from = 5, ordinal-first5
	}
	if from < 0 {
		return fmt.Sprint(ordinal)
	}
	release := from + from%perPatch // a snapshot has the number before its release's
	text := fmt.Sprintf("%d.%d.%d", major, release/perMinor, release%perMinor/perPatch)
	if release != from {
		text += "-SNAPSHOT"
	}
	return text
}
