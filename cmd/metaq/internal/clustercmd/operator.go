package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/daemon"
)

// operatorFlags are those of every command that talks to a node of a cluster.
type operatorFlags struct {
	server, secretFile string
	timeout            time.Duration
}

func addOperatorFlags(cmd *cobra.Command) *operatorFlags { return addFlags(cmd, time.Minute) }

// addMoveFlags is for commands that wait while data are copied.
func addMoveFlags(cmd *cobra.Command) *operatorFlags { return addFlags(cmd, 24*time.Hour) }

func addFlags(cmd *cobra.Command, timeout time.Duration) *operatorFlags {
	f := &operatorFlags{}
	cmd.Flags().StringVarP(&f.server, "server", "s", cmp.Or(os.Getenv(cli.ServerVariable), "127.0.0.1:9876"), "`ADDRESS` of any node; several are separated by ;")
	addSecretFlag(cmd, &f.secretFile)
	cmd.Flags().DurationVar(&f.timeout, "timeout", timeout, "for the whole command")
	return f
}

func addSecretFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "cluster-secret-file", os.Getenv("METAQ_CLUSTER_SECRET_FILE"), "`FILE` with the cluster secret, in place of METAQ_CLUSTER_SECRET")
}

// run calls fn with the first node that tells the status.
func (f *operatorFlags) run(cmd *cobra.Command, fn func(context.Context, cluster.Operator, cluster.Status) error) error {
	secret, err := daemon.ReadSecret(f.secretFile, os.Getenv("METAQ_CLUSTER_SECRET"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
	defer cancel()
	var errs []error
	for address := range strings.SplitSeq(strings.ReplaceAll(f.server, ",", ";"), ";") {
		o := cluster.Operator{Address: strings.TrimSpace(address), Secret: secret}
		status, err := o.Status(ctx)
		if err == nil {
			return fn(ctx, o, status)
		}
		errs = append(errs, fmt.Errorf("server %s: %w", o.Address, err))
	}
	return errors.Join(errs...)
}

// change is run for a change, with its progress and its outcome on standard error.
func (f *operatorFlags) change(cmd *cobra.Command, fn func(context.Context, cluster.Operator) (string, error)) error {
	return f.run(cmd, func(ctx context.Context, o cluster.Operator, _ cluster.Status) error {
		o.Progress = func(step string) { cli.Done(cmd, "%s", step) }
		outcome, err := fn(ctx, o)
		if err == nil {
			cli.Done(cmd, "%s", outcome)
		}
		return err
	})
}
