package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/names"
)

// completionTime bounds how long a shell waits for names from a server.
const completionTime = 5 * time.Second

// A Lister returns the values that a flag or an argument can have. It returns nothing if it cannot find them.
type Lister func(cmd *cobra.Command, typed string) []string

// Complete returns the values that begin with the typed text, and no file names. It is a [cobra.CompletionFunc].
func (list Lister) Complete(cmd *cobra.Command, _ []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	values := slices.DeleteFunc(list(cmd, typed), func(v string) bool { return !strings.HasPrefix(v, typed) || Escape(v) != v })
	return values, cobra.ShellCompDirectiveNoFileComp
}

// Keywords lists fixed values.
func Keywords(words ...string) Lister {
	return func(*cobra.Command, string) []string { return slices.Clone(words) }
}

// ListTopics is a [Lister] of topics. System topics and the topics of groups are listed only once their prefix is typed.
func ListTopics(cmd *cobra.Command, typed string) []string {
	return listRemote(cmd, (*admin.Client).Topics, func(t admin.Topic) (string, bool) {
		return names.ShownTopic(t.Name), typed != "" || !t.System && !strings.HasPrefix(t.Name, "%")
	})
}

// ListGroups is a [Lister] of groups. System groups are listed only once their prefix is typed.
func ListGroups(cmd *cobra.Command, typed string) []string {
	return listRemote(cmd, (*admin.Client).Groups, func(g admin.Group) (string, bool) {
		return names.ShownGroup(g.Name), typed != "" || !g.System
	})
}

// ListBrokers is a [Lister] of broker names.
func ListBrokers(cmd *cobra.Command, _ string) []string {
	return listRemote(cmd, (*admin.Client).Brokers, func(b admin.Broker) (string, bool) { return b.Name, true })
}

// ListContexts is a [Lister] of the saved logins.
func ListContexts(*cobra.Command, string) []string {
	saved, err := LoadContexts()
	if err != nil {
		return nil
	}
	return saved.Names()
}

// listRemote asks the server that the command would use, with the command's credential.
func listRemote[T any](cmd *cobra.Command, fetch func(*admin.Client, context.Context) ([]T, error), name func(T) (string, bool)) (list []string) {
	flag := cmd.Flags().Lookup("server")
	if flag == nil {
		return nil
	}
	r := flag.Value.(serverValue).remote
	if r.loginFlags.tokenFile == Stdin || r.loginFlags.secretKeyFile == Stdin { // the shell is reading the terminal
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), completionTime)
	defer cancel()
	cmd.SetContext(ctx)
	_ = r.Run(cmd, func(ctx context.Context, c *admin.Client) error { // shell completion cannot show an error
		items, err := fetch(c, ctx)
		for _, item := range items {
			if text, shown := name(item); shown {
				list = append(list, text)
			}
		}
		return err
	})
	return list
}
