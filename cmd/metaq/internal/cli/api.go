package cli

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

// API contains the flags of a command that calls the HTTP API.
type API struct{ *Remote }

// APIFlags adds the flags of [API] to a command.
func APIFlags(cmd *cobra.Command) *API { return SlowAPIFlags(cmd, 5*time.Second) }

// SlowAPIFlags is APIFlags with another default of --timeout.
func SlowAPIFlags(cmd *cobra.Command, timeout time.Duration) *API {
	return &API{addRemote(cmd, "any port of a MetaQ server", timeout, "for connecting and for each request")}
}

// NodeFlags is APIFlags for a command that operates a cluster, and may wait for long.
func NodeFlags(cmd *cobra.Command, timeout time.Duration) *API {
	return &API{addRemote(cmd, "any node", timeout, "for the whole command")}
}

// Run calls fn with a context that ends with the first SIGINT or SIGTERM.
func (a *API) Run(cmd *cobra.Command, fn func(ctx context.Context, c *apiclient.Client) error) error {
	if err := a.Resolve(cmd); err != nil {
		return err
	}
	return a.RunResolved(cmd, fn)
}

// RunIn is Run with a given server and credential.
func (a *API) RunIn(cmd *cobra.Command, in Context, fn func(ctx context.Context, c *apiclient.Client) error) error {
	if err := a.use(in); err != nil {
		return err
	}
	return a.RunResolved(cmd, fn)
}

// RunResolved is Run after [Remote.Resolve].
func (a *API) RunResolved(cmd *cobra.Command, fn func(ctx context.Context, c *apiclient.Client) error) error {
	return Interruptible(cmd, func(ctx context.Context) error {
		c := new(a.client(strings.Join(a.addresses.texts(Address.URL), ";"), false))
		err := APIDirectory(c).Explain(ctx, fn(ctx, c))
		if _, ok := errors.AsType[*url.Error](err); ok && ctx.Err() == nil && ProblemCode(err) == "" {
			return a.trust.explainConnection(err, "a MetaQ server")
		}
		return err
	})
}
