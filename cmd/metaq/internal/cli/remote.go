package cli

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
)

// ServerVariable names the environment variable with the default of --server. Without it, that of RocketMQ's tools counts.
const ServerVariable = "METAQ_SERVER"

// Remote are the flags of every command that talks to a server.
type Remote struct {
	Server  string
	Timeout time.Duration
	tls     tlsFlags
}

// RemoteFlags gives a command --server, --timeout and the flags of TLS.
func RemoteFlags(cmd *cobra.Command) *Remote {
	r := &Remote{}
	cmd.Flags().StringVarP(&r.Server, "server", "s", cmp.Or(os.Getenv(ServerVariable), os.Getenv("NAMESRV_ADDR"), "127.0.0.1:9876"),
		"`ADDRESS` of a name server or broker, ours or RocketMQ's; several are separated by ;. Also from $METAQ_SERVER or $NAMESRV_ADDR")
	cmd.Flags().DurationVar(&r.Timeout, "timeout", 5*time.Second, "for connecting and for each request")
	r.tls.add(cmd)
	return r
}

// Run connects, and calls fn with a context that ends with the first SIGINT or SIGTERM.
func (r *Remote) Run(cmd *cobra.Command, fn func(ctx context.Context, c *admin.Client) error) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	encrypted, err := r.tls.config()
	if err != nil {
		return err
	}
	note := func(text string) { Done(cmd, "note: %s", text) }
	c, err := admin.Connect(ctx, r.Server, admin.Options{Timeout: r.Timeout, Note: note, TLS: encrypted})
	if err != nil {
		return r.tls.explainConnection(err, "a server")
	}
	return errors.Join(fn(ctx, c), c.Close())
}
