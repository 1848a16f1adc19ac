package main

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// servers are the commands that run until they are stopped.
var servers = []string{"metaq server", "metaq demo", "metaq bench echo", "metaq kubernetes control"}

// withoutResult are the commands that have no --output.
var withoutResult = append([]string{"metaq completion"}, servers...)

// shorthands are the letters of the flags that many commands have.
var shorthands = map[string]string{"topic": "t", "group": "g", "queue": "q", "file": "f"}

// applyConventions gives each command below cmd what all have in common: --output, short flags, and both names of the flag for a broker.
func applyConventions(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		applyConventions(child)
	}
	if cli.IsParent(cmd) {
		return
	}
	addShorthands(cmd)
	flags := cmd.Flags()
	if flags.Lookup("output") == nil && !slices.Contains(withoutResult, cmd.CommandPath()) {
		cli.ReportOutput(cmd)
	}
	switch broker, shard := flags.Lookup("broker") != nil, flags.Lookup("shard") != nil; {
	case broker && !shard:
		addFlagAlias(flags, "shard", "broker")
	case shard && !broker && flags.Lookup("server") != nil:
		addFlagAlias(flags, "broker", "shard")
	}
}

// addShorthands moves the flags to a new set if one lacks its letter, because pflag registers a letter only together with its flag.
func addShorthands(cmd *cobra.Command) {
	flags, added := cmd.Flags(), false
	for name, letter := range shorthands {
		if f := flags.Lookup(name); f != nil && f.Shorthand == "" && flags.ShorthandLookup(letter) == nil {
			f.Shorthand, added = letter, true
		}
	}
	if added {
		cmd.ResetFlags()
		cmd.Flags().AddFlagSet(flags)
	}
}

func addFlagAlias(flags *pflag.FlagSet, alias, name string) {
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, given string) pflag.NormalizedName {
		if given == alias {
			given = name
		}
		return pflag.NormalizedName(given)
	})
}
