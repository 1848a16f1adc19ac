package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/guess"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/daemon"
)

// tasks are the headings of the top help, with their commands.
var tasks = []struct{ title, commands string }{
	{"Start:", "demo help server"},
	{"Work with messages:", "dead-letter group message offset queue route timer topic txn"},
	{"Operate:", "alarm archive backup breaker cluster doctor health limit"},
	{"Sign in and manage access:", "access audit context login logout"},
	{"Request and approve topics and groups:", "application apply approve environment"},
	{"Move data and definitions:", "definitions export import"},
	{"Other tools:", "bench completion log outbox sizing version"},
}

// unlisted commands work, but no help lists them: the pods of the Helm chart run the first, and the others have a better known counterpart.
var unlisted = []string{"kubernetes", "access login", "cluster show", "message resend", "message track"}

// arrangeHelp sorts the commands by task, and lets help explain settings and attributes too.
func arrangeHelp(root *cobra.Command) {
	help := &cobra.Command{
		Use: "help [COMMAND|SETTING|ATTRIBUTE]", Short: "Explain a command, a setting or an attribute", GroupID: tasks[0].title,
		Long:    "Explains a command, a setting of the server, or an attribute of topics or groups. `metaq help settings` and `metaq help attributes` list them.",
		Example: "  metaq help message send\n  metaq help retention-time\n  metaq help dedup",
		RunE:    explain,
		ValidArgsFunction: func(_ *cobra.Command, args []string, typed string) (names []cobra.Completion, _ cobra.ShellCompDirective) {
			if parent, rest, _ := root.Find(args); len(rest) == 0 {
				for _, child := range parent.Commands() {
					if child.IsAvailableCommand() && strings.HasPrefix(child.Name(), typed) {
						names = append(names, child.Name())
					}
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
	}
	root.SetHelpCommand(help)
	for _, task := range tasks {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title})
		for name := range strings.FieldsSeq(task.commands) {
			if cmd, _, _ := root.Find([]string{name}); cmd != root {
				cmd.GroupID = task.title
			}
		}
	}
	for _, path := range unlisted {
		cmd, _, _ := root.Find(strings.Fields(path))
		cmd.Hidden = true
	}
}

func explain(help *cobra.Command, args []string) error {
	out, topic := help.OutOrStdout(), strings.Join(args, " ")
	cmd, rest, _ := help.Root().Find(args)
	explained := false
	if len(rest) == 0 { // cluster is also a setting
		cmd.InitDefaultHelpFlag()
		if err := cmd.Help(); err != nil {
			return err
		}
		explained = true
	}
	for _, s := range daemon.Table {
		if topic == "settings" {
			fmt.Fprintf(out, "%-28s %s\n", s.Name, flagHelp(s))
			explained = true
		} else if s.Name == daemon.NameOf(topic) {
			explainSetting(out, s)
			explained = true
		}
	}
	for i, list := range [][]admin.AttributeHelp{admin.TopicAttributes(), admin.GroupAttributes()} {
		owner := []string{"topic", "group"}[i]
		for _, a := range list {
			if topic == "attributes" {
				fmt.Fprintf(out, "%s  %-34s %s\n", owner, a.Name, a.Help)
				explained = true
			} else if a.Name == topic {
				explainAttribute(out, owner, a)
				explained = true
			}
		}
	}
	if explained {
		return nil
	}
	return cli.Usagef("there is no command, setting or attribute %q; %s", topic, relatedHelp(help.Root(), args))
}

// relatedHelp names the help that a word may stand for.
func relatedHelp(root *cobra.Command, args []string) string {
	topic := strings.Join(args, " ")
	related := cli.RelatedSettings(topic)
	for _, a := range slices.Concat(admin.TopicAttributes(), admin.GroupAttributes()) {
		if cli.HasWords(a.Name, topic) && !slices.Contains(related, a.Name) {
			related = append(related, a.Name)
		}
	}
	commands, advice := guess.Commands(root, args)
	if len(cli.Words(topic)) == 1 { // several words are rather those of a setting
		related, commands = commands, related
	}
	if related = slices.Concat(related, commands); len(related) > 0 {
		return "did you mean " + strings.Join(related, " or ") + "?\nsee `metaq help " + related[0] + "`"
	}
	return cmp.Or(advice, "see `metaq --help`, `metaq help settings` and `metaq help attributes`")
}

func explainSetting(out io.Writer, s daemon.Setting) {
	change := "only at the start"
	if s.Reloadable {
		change = "metaq cluster config " + s.Name + "=VALUE"
	}
	printFacts(out, s.Name+", a setting of the server", s.HelpText(), "Default", cmp.Or(s.Default, "none"), "Values", s.Unit, "Range", s.Range(),
		"Set", "metaq server --set "+s.Name+"=VALUE, or METAQ_"+strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_"))+", or in a --config file",
		"Change", change, "RocketMQ", strings.Join(s.RocketMQ, ", "))
}

func explainAttribute(out io.Writer, owner string, a admin.AttributeHelp) {
	verb := "update"
	if a.Fixed {
		verb = "create"
	}
	printFacts(out, a.Name+", an attribute of a "+owner, a.Help, "Default", cmp.Or(a.Default, "none"), "Values", strings.Join(a.Values, ", "),
		"Set", fmt.Sprintf("metaq %s %s NAME --attribute %s=VALUE", owner, verb, a.Name))
}

// printFacts prints a text with pairs of label and value. It leaves out empty values.
func printFacts(out io.Writer, title, text string, facts ...string) {
	fmt.Fprintf(out, "\n%s\n\n%s\n\n", title, strings.ReplaceAll(text, "`", "'"))
	for i := 0; i < len(facts); i += 2 {
		if facts[i+1] != "" {
			fmt.Fprintf(out, "  %-9s %s\n", facts[i]+":", strings.ReplaceAll(facts[i+1], "`", ""))
		}
	}
}
