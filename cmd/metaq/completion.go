package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/limiting"
)

var shells = []string{"bash", "zsh", "fish", "powershell"}

func newCompletion() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "completion SHELL",
		Short: "Print the script that completes commands, topics and groups in bash, zsh, fish or powershell",
		Long: "Prints a script with which a shell completes commands, flags and keywords, and the names of topics, groups and brokers.\n" +
			"Names come from the server that the command would use. bash needs the package bash-completion.",
		Example: "  metaq completion bash > ~/.local/share/bash-completion/completions/metaq\n" +
			"  metaq completion zsh > \"${fpath[1]}/_metaq\"\n  metaq completion fish > ~/.config/fish/completions/metaq.fish",
		Args: cli.Args(cobra.MaximumNArgs(1)),
	}
	plain := cmd.Flags().Bool("no-descriptions", false, "complete without descriptions")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch root, w := cmd.Root(), cmd.OutOrStdout(); {
		case len(args) == 0:
			return cmd.Help()
		case args[0] == "bash":
			return root.GenBashCompletionV2(w, !*plain)
		case args[0] == "fish":
			return root.GenFishCompletion(w, !*plain)
		case args[0] == "zsh" && *plain:
			return root.GenZshCompletionNoDesc(w)
		case args[0] == "zsh":
			return root.GenZshCompletion(w)
		case args[0] == "powershell" && *plain:
			return root.GenPowerShellCompletion(w)
		case args[0] == "powershell":
			return root.GenPowerShellCompletionWithDesc(w)
		}
		return cli.Usagef("shell %q: it is one of %s", args[0], strings.Join(shells, ", "))
	}
	return cmd
}

// addCompletion completes the arguments and flags of each command below cmd by their placeholders in its help, such as TOPIC.
// It is called only when a shell asks: it takes as long as building all commands, and cobra never frees a flag that has a completion.
func addCompletion(cmd *cobra.Command) {
	for _, child := range cmd.Commands() {
		addCompletion(child)
	}
	if cli.IsParent(cmd) || cmd.Name() == "help" { // help completes its own topics
		return
	}
	cmd.ValidArgsFunction = completeArgument
	if cmd.Flags().Lookup("set") != nil { // many settings of a server are paths
		return
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if placeholder, _ := pflag.UnquoteUsage(f); f.NoOptDefVal == "" && !isPath(placeholder) {
			_ = cmd.RegisterFlagCompletionFunc(f.Name, flagValues(cmd, f.Name, placeholder).Complete) // it fails if the command has its own
		}
	})
}

func completeArgument(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	placeholder := argumentPlaceholder(cmd, args)
	if words := keywordsOf(cmd, "", placeholder); words != nil {
		return cli.Keywords(words...).Complete(cmd, args, typed)
	}
	switch {
	case isPath(placeholder):
		return nil, cobra.ShellCompDirectiveDefault
	case placeholder == "TOPIC" || placeholder == "GROUP":
		if cmd.Name() == "create" { // the name is a new one
			placeholder = ""
		}
	case placeholder == "NAME" && cmd.Parent().Name() == "context":
		placeholder = "CONTEXT"
	}
	return placeholderValues(placeholder).Complete(cmd, args, typed)
}

func isPath(placeholder string) bool {
	return placeholder == "FILE" || placeholder == "DIR" || placeholder == "LOCATION"
}

func flagValues(cmd *cobra.Command, name, placeholder string) cli.Lister {
	if words := keywordsOf(cmd, name, placeholder); words != nil {
		return cli.Keywords(words...)
	}
	switch name {
	case "output":
		return cli.Keywords(string(cli.FormatTable), string(cli.FormatJSON))
	case "topic", "group", "broker", "context":
		return placeholderValues(strings.ToUpper(name))
	case "shard":
		return cli.ListBrokers
	case "perm":
		return cli.Keywords("rw", "r", "w")
	case "type":
		return cli.Keywords(sending.TopicTypes...)
	}
	return placeholderValues(placeholder)
}

func placeholderValues(placeholder string) cli.Lister {
	switch placeholder {
	case "TOPIC", "TOPICS":
		return cli.ListTopics
	case "GROUP", "GROUPS":
		return cli.ListGroups
	case "BROKER":
		return cli.ListBrokers
	case "CONTEXT":
		return cli.ListContexts
	case "KIND":
		return listKinds
	case "PLACE":
		return cli.Keywords("earliest", "latest")
	case "MODE":
		return cli.Keywords(string(approval.Open), string(approval.Trial), string(approval.Controlled))
	case "STEP":
		return cli.Keywords(limiting.Steps()...)
	case "SHELL":
		return cli.Keywords(shells...)
	}
	return cli.Keywords()
}

// listKinds lists the kinds of `metaq limit`, and otherwise those of applications.
func listKinds(cmd *cobra.Command, _ string) []string {
	if topCommand(cmd) == "limit" {
		return slices.Clone(limiting.Kinds)
	}
	return slices.Clone(applicationKinds)
}
