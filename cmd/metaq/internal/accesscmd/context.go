package accesscmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// NewContext returns the command `metaq context`.
func NewContext() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "context", Short: "List and choose the logins that metaq login has saved",
		Example: "  metaq context list\n  metaq context use production",
	})
	use := &cobra.Command{Use: "use NAME", Short: "Make a saved login the current one", Example: "  metaq context use production"}
	remove := &cobra.Command{Use: "delete NAME", Short: "Forget a saved login, without ending its session", Example: "  metaq context delete production"}
	cmd.AddCommand(
		newContextList(),
		changingContext(use, "is the current one", func(saved *cli.Contexts, name string) {
			saved.Current = name
			warnOfEnvOverrides(use, name, saved.ByName[name])
		}),
		changingContext(remove, "is deleted", func(saved *cli.Contexts, name string) {
			delete(saved.ByName, name)
			if saved.Current == name {
				saved.Current = ""
			}
		}),
	)
	return cmd
}

func changingContext(cmd *cobra.Command, done string, change func(saved *cli.Contexts, name string)) *cobra.Command {
	cmd.Args = cli.Args(cobra.ExactArgs(1))
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		saved, err := cli.LoadContexts()
		if err == nil {
			err = saved.Require(args[0])
		}
		if err != nil {
			return err
		}
		change(saved, args[0])
		if err := saved.Save(); err != nil {
			return err
		}
		cli.Done(cmd, "the context %s %s", args[0], done)
		return nil
	}
	return cmd
}

// shownContext is a context without its secrets.
type shownContext struct {
	Name       string    `json:"name"`
	Current    bool      `json:"current"`
	Server     string    `json:"server"`
	TLS        bool      `json:"tls"`
	User       string    `json:"user,omitempty"`
	Credential string    `json:"credential,omitempty"`
	Expires    time.Time `json:"expires,omitzero"`
}

func newContextList() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the saved logins", Example: "  metaq context list", Args: cli.Args(cobra.NoArgs)}
	output := cli.OutputFlag(cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		saved, err := cli.LoadContexts()
		if err != nil {
			return err
		}
		list, g := []shownContext{}, cli.Grid{Header: []any{"CONTEXT", "CURRENT", "SERVER", "TLS", "USER", "CREDENTIAL", "EXPIRES"}}
		for _, name := range saved.Names() {
			c := saved.ByName[name]
			s := shownContext{name, name == saved.Current, c.Server, c.TLS, c.User, credentialKind(c), c.SessionExpires}
			list = append(list, s)
			g.Add(s.Name, s.Current, s.Server, s.TLS, cli.OrDash(s.User), cli.OrDash(s.Credential), cli.Moment(s.Expires.UnixMilli()))
		}
		return cli.Print(cmd, *output, list, g)
	}
	return cmd
}

func credentialKind(c cli.Context) string {
	switch {
	case !c.SessionExpires.IsZero():
		return "session"
	case c.Token != "":
		return "token"
	case c.AccessKey != "":
		return "key"
	case c.CertFile != "":
		return "certificate"
	}
	return ""
}
