package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health [ADDRESS]",
		Short: "Check that a node is ready",
		Long: "Asks /readyz of one node, by default of the local one, without a login. The exit code is 1 unless the node is ready.\n" +
			"It is the health check of the container image, which has no other program.",
		Example: "  metaq health\n  metaq health b:8080",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}
	output := cli.OutputFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		list, err := cli.ParseAddresses(append(args, "127.0.0.1")[0], cli.DefaultPort)
		if err != nil {
			return err
		}
		if len(list) > 1 {
			return cli.Usagef("%q names %d nodes; give one", args[0], len(list))
		}
		switch err := askReadiness(cmd.Context(), list[0]); {
		case err != nil && len(args) == 0:
			return fmt.Errorf("%s is not ready: %w; `metaq health ADDRESS` asks another node", list[0].HostPort, err)
		case err != nil:
			return fmt.Errorf("%s is not ready: %w", list[0].HostPort, err)
		}
		grid := cli.Grid{Header: []any{"NODE", "STATE"}}
		grid.Add(list[0].HostPort, "ready")
		return cli.Print(cmd, *output, map[string]any{"node": list[0].HostPort, "ready": true}, grid)
	}
	return cmd
}

func askReadiness(ctx context.Context, node cli.Address) error {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	if node.Scheme == "" {
		node.Scheme = "http"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, node.URL()+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // no proxy or redirect: another server's answer would not count
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	reason, err := io.ReadAll(io.LimitReader(response.Body, 1024))
	return errors.Join(fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(reason))), err)
}
