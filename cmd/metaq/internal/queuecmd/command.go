package queuecmd

import (
	"net/url"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// New returns the command `metaq queue`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "queue", Short: "List, show, purge and delete the queues of RabbitMQ's clients",
		Long:    "Works on the queues that RabbitMQ's clients have declared, under the names that those use. `metaq topic stats` shows the numbered queues of a topic.",
		Example: "  metaq queue list\n  metaq queue show mail --vhost shop",
	})
	cmd.AddCommand(newList(), newShow(), newPurge(), newDelete())
	return cmd
}

// target is the queue that the argument and --vhost of a command name.
type target struct{ host *string }

func targetFlag(cmd *cobra.Command) target {
	return target{cmd.Flags().String("vhost", queues.DefaultHost, "the virtual `HOST` of the queue")}
}

// path returns the queue's route, or one below it, with a query.
func (t target) path(c cli.Call, below string) string {
	return cli.Path("queues", c.Args[0]) + below + "?vhost=" + url.QueryEscape(*t.host)
}

func (t target) text(c cli.Call) string {
	if *t.host == queues.DefaultHost {
		return "queue " + c.Args[0]
	}
	return "queue " + c.Args[0] + " in virtual host " + *t.host
}
