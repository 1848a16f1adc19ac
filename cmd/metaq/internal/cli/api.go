package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

// TokenVariable names the environment variable with an API token.
const TokenVariable = "METAQ_TOKEN"

// API are the flags of a command that talks to the HTTP API.
type API struct {
	*Remote
	tokenFile string
}

// APIFlags adds them to a command.
func APIFlags(cmd *cobra.Command) *API {
	a := &API{Remote: RemoteFlags(cmd)}
	cmd.Flags().Lookup("server").Usage = "`ADDRESS` of any port of a MetaQ server; several are separated by ;. Also from $METAQ_SERVER or $NAMESRV_ADDR"
	cmd.Flags().StringVar(&a.tokenFile, "token-file", "", "`FILE` with an API token; or set $"+TokenVariable)
	return a
}

// Run calls fn with a context that ends with the first SIGINT or SIGTERM.
func (a *API) Run(cmd *cobra.Command, fn func(ctx context.Context, c *apiclient.Client) error) error {
	token, err := readToken(a.tokenFile)
	if err != nil {
		return err
	}
	encrypted, err := a.tls.config()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err = fn(ctx, &apiclient.Client{Address: a.Server, Token: token, Timeout: a.Timeout, TLS: encrypted})
	if _, ok := errors.AsType[*url.Error](err); ok {
		return a.tls.explainConnection(err, "a MetaQ server")
	}
	return err
}

// readToken returns the token in a file or, without a file, that of the environment.
func readToken(file string) (string, error) {
	if file == "" {
		return strings.TrimSpace(os.Getenv(TokenVariable)), nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	return strings.TrimSpace(string(content)), nil
}
