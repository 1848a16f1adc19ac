package routecmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// New returns the command `metaq route`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "route", Short: "Copy, filter and forward messages between topics and exchanges",
		Example: "  metaq route bind orders orders-eu --sql \"region = 'eu'\"\n  metaq route graph",
	})
	cmd.AddCommand(newBind(), newUnbind(), newUpdate(), newPause(), newResume(), newConsent(), newList(), newShow(), newGraph(), newExplain(), newPublish(), newExchange())
	return cmd
}

// shown returns a node's name as people know it.
func shown(n graph.Node) string {
	if n.IsTopic() {
		return names.ShownTopic(string(n))
	}
	return string(n)
}

// declaredAs says how AMQP's clients name an exchange. It is empty if they use the stored name.
func declaredAs(exchange string) string {
	if host, name, ok := queues.DeclaredExchange(exchange); ok {
		return name + " in vhost " + host
	}
	return ""
}

// parsePairs reads the values of a flag that are NAME=VALUE. With optional, a name alone stands for an empty value.
func parsePairs(flag string, list []string, optional bool) (map[string]string, error) {
	pairs := map[string]string{}
	for _, text := range list {
		name, value, _ := strings.Cut(text, "=")
		if _, twice := pairs[name]; twice {
			return nil, cli.Usagef("--%s names %.100q twice", flag, name)
		}
		if !message.ValidProperty(name, value) && (!optional || name == "" || value != "") {
			return nil, cli.Usagef("--%s is %.100q: it is NAME=VALUE, neither empty", flag, text)
		}
		pairs[name] = value
	}
	return pairs, nil
}
