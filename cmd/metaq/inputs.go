package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/message"
)

// placeholderKinds are the placeholders in a command's help that stand for names.
var placeholderKinds = map[string]string{
	"TOPIC": cli.KindTopic, "TOPICS": cli.KindTopic, "GROUP": cli.KindGroup, "GROUPS": cli.KindGroup, "USER": cli.KindUser, "OWNER": cli.KindUser,
}

// inputs prepares the arguments and flags of a command by their placeholders, so that the command gets only known keywords and stored names.
type inputs struct {
	cmd   *cobra.Command
	names []cli.Name
}

// prepareInputs runs before every command. It changes args in place.
func prepareInputs(cmd *cobra.Command, args []string) (err error) {
	if cmd.Name() == cobra.ShellCompRequestCmd {
		addCompletion(cmd.Root())
		return nil
	}
	if cli.IsParent(cmd) {
		return nil
	}
	if err := cli.CheckZone(); err != nil && slices.Contains(servers, cmd.CommandPath()) {
		daemon.NewLogger(cmd.ErrOrStderr(), new(slog.LevelVar)).Warn("configuration", "warning", err.Error()+"; times are in UTC")
	}
	in := inputs{cmd: cmd}
	for i := 0; i < len(args) && err == nil; i++ {
		args[i], err = in.argument(args, i)
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if err == nil {
			err = in.flag(f)
		}
	})
	cli.SetNames(cmd, in.names)
	return err
}

// argumentPlaceholder returns the placeholder of the next argument. A NAME that follows a KIND has the placeholder of that kind.
func argumentPlaceholder(cmd *cobra.Command, given []string) string {
	list := cli.Placeholders(cmd)
	switch n := len(given); {
	case n >= len(list):
		return ""
	case n > 0 && list[n-1] == "KIND" && list[n] == "NAME":
		return strings.ToUpper(given[n-1])
	}
	return list[len(given)]
}

func (in *inputs) argument(args []string, i int) (string, error) {
	placeholder, value := argumentPlaceholder(in.cmd, args[:i]), args[i]
	if in.cmd.Name() == "create" && placeholder != "USER" { // only dots are converted, so that a name with other faults is refused
		if err := checkNewName(placeholderKinds[placeholder], value); err != nil {
			return "", err
		}
	}
	value, err := keywordsOf(in.cmd, "", placeholder).check(placeholder, value)
	if err != nil {
		return "", fmt.Errorf("%w\nthe form is `%s %s`", err, in.cmd.Parent().CommandPath(), in.cmd.Use)
	}
	return in.stored(placeholder, value), nil
}

func (in *inputs) flag(f *pflag.Flag) (err error) {
	placeholder, _ := pflag.UnquoteUsage(f)
	words := keywordsOf(in.cmd, f.Name, placeholder)
	prepare := func(value string) string {
		if value != "" && err == nil { // the command knows what an empty value means
			value, err = words.check("--"+f.Name, value)
		}
		return in.stored(placeholder, value)
	}
	if placeholder == "PLACE" || placeholder == "TIME" {
		cli.WarnOfFuture(in.cmd, f.Name, f.Value.String())
	}
	if f.Name == "queue" && strings.HasPrefix(f.Value.String(), "-") && f.Value.String() != "-1" {
		return cli.Usagef("--queue is %s: it is the number of a queue, or -1 for all", f.Value)
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values := slices.Clone(list.GetSlice())
		for i := range values {
			values[i] = prepare(values[i])
		}
		return cmp.Or(err, list.Replace(values))
	}
	if value := prepare(f.Value.String()); err == nil && value != f.Value.String() {
		return f.Value.Set(value)
	}
	return err
}

// stored converts a name, and remembers it.
func (in *inputs) stored(placeholder, value string) string {
	switch kind := placeholderKinds[placeholder]; {
	case value == "":
	case placeholder == "SUBSCRIPTION":
		if topic, group, ok := strings.Cut(value, "@"); ok {
			return in.stored("TOPIC", topic) + "@" + in.stored("GROUP", group)
		}
	case kind != "":
		value = names.Stored(kind, value)
		in.names = append(in.names, cli.Name{Kind: kind, Stored: value})
	}
	return value
}

// checkNewName refuses a name for a new topic or group that has other faults than dots.
func checkNewName(kind, name string) error {
	valid := map[string]func(string) error{cli.KindTopic: message.ValidTopic, cli.KindGroup: message.ValidGroup}[kind]
	if valid == nil {
		return nil
	}
	invalid, ok := errors.AsType[*message.NameError](valid(strings.ReplaceAll(name, ".", "|")))
	if !ok {
		return nil
	}
	invalid.Name, invalid.Why = name, strings.Replace(invalid.Why, "% |", ". % |", 1)
	if stored := names.StoredGroup(name); kind == cli.KindGroup && strings.TrimSpace(name) != "" && valid(stored) == nil {
		return cli.Usagef("%w; for a Kafka group of that name, create %s", invalid, cli.ShellWord(strings.ReplaceAll(stored, "|", ".")))
	}
	return cli.Usagef("%w", invalid)
}

// printStoredName prints the name that RocketMQ's clients use for a new topic or group, if it differs from the displayed name.
func printStoredName(cmd *cobra.Command, kind, stored string) {
	if names.Shown(kind, stored) != stored {
		cli.DoneLines(cmd, "note: RocketMQ's clients find it under the name "+stored)
	}
}
