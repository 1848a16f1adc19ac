package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/base/textfile"
	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
)

// clusterClient is the part of [operator.Client] that the commands use.
type clusterClient interface {
	Status(ctx context.Context) (health.Status, error)
	Add(ctx context.Context, node string, dryRun bool) (string, error)
	Switchover(ctx context.Context, region string, dryRun bool) (string, error)
	Promote(ctx context.Context, node string, dryRun bool) (string, error)
	Remove(ctx context.Context, node string, dryRun bool) (string, error)
	Replace(ctx context.Context, node, by string, dryRun bool) (string, error)
	Rebalance(ctx context.Context, shards int, dryRun bool) (string, error)
	RemoveShard(ctx context.Context, name string, dryRun bool) (string, error)
	MoveLeader(ctx context.Context, to string, dryRun bool) (string, error)
	Takeover(ctx context.Context, by string, dryRun bool) (string, error)
	RecoverShard(ctx context.Context, from string, dryRun bool) (string, error)
}

// operatorFlags are the flags of every command that calls a node of a cluster.
type operatorFlags struct {
	*cli.API
	secretFile, shard string
	discard           bool // see operator.Client
}

func addOperatorFlags(cmd *cobra.Command) *operatorFlags { return addFlags(cmd, time.Minute) }

// addMoveFlags is for commands that wait while data are copied.
func addMoveFlags(cmd *cobra.Command) *operatorFlags { return addFlags(cmd, 24*time.Hour) }

func addFlags(cmd *cobra.Command, timeout time.Duration) *operatorFlags {
	f := &operatorFlags{API: cli.NodeFlags(cmd, timeout)}
	addSecretFlag(cmd, &f.secretFile)
	return f
}

// addDiscardSpoolFlag is for commands that remove a node.
func (f *operatorFlags) addDiscardSpoolFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.discard, "discard-spool", false, "go on although the node has, or may have, messages of available topics that it has not delivered")
}

func addSecretFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "cluster-secret-file", os.Getenv("METAQ_CLUSTER_SECRET_FILE"), "`FILE` with the cluster secret, in place of METAQ_CLUSTER_SECRET")
}

// readSecret returns the cluster secret of a file, of standard input or of the environment.
func readSecret(cmd *cobra.Command, file string) (string, error) {
	if file != cli.Stdin {
		return daemon.ReadSecret(file, os.Getenv("METAQ_CLUSTER_SECRET"))
	}
	given, err := cli.ReadFile(cmd, file, textfile.MaxBytes)
	if err != nil {
		return "", fmt.Errorf("--cluster-secret-file: %w", err)
	}
	secret, err := daemon.ReadSecret("", string(given))
	if err == nil && secret == "" {
		err = cli.Usagef("--cluster-secret-file: standard input is empty")
	}
	return secret, err
}

// run calls fn with the first node that tells the status. It acts as the user of the login, unless the cluster secret is given and no flag names a login.
func (f *operatorFlags) run(cmd *cobra.Command, fn func(context.Context, clusterClient, health.Status) error) error {
	secret, err := readSecret(cmd, f.secretFile)
	if err == nil {
		err = f.Resolve(cmd)
	}
	if err != nil {
		return err
	}
	byLogin := f.HasLogin() && (secret == "" || f.LoginByFlag())
	if f.HasLogin() && !byLogin {
		cli.Done(cmd, "note: this command uses the cluster secret, not the login")
	}
	return f.RunResolved(cmd, func(ctx context.Context, api *apiclient.Client) error {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout)
		defer cancel()
		var errs []error
		for _, address := range f.Addresses() {
			api.Address = address.URL()
			byAPI := apiOperator{api: api, address: address.HostPort, shard: f.shard, discard: f.discard}
			var o clusterClient = byAPI
			if !byLogin {
				o = operator.Client{Address: address.HostPort, Secret: secret, Shard: f.shard, Discard: f.discard, Progress: func(step string) { cli.DoneLines(cmd, step) }}
			}
			status, err := o.Status(ctx)
			if !byLogin && operator.MayBeSingle(err) {
				o = byAPI
				status, err = byAPI.statusIfSingle(ctx, err)
			}
			if err == nil {
				return fn(ctx, o, status)
			}
			if errors.Is(err, handshake.ErrSecret) {
				err = explainSecret(ctx, address.HostPort, secret)
			}
			errs = append(errs, fmt.Errorf("server %s: %w", address.HostPort, err))
			if ctx.Err() != nil {
				break
			}
		}
		return errors.Join(errs...)
	})
}

// explainSecret says why a node has refused a secret. A byte order mark on either side is part of the secret, and no editor shows it.
func explainSecret(ctx context.Context, address, secret string) error {
	if warning := daemon.SecretWarning(secret); warning != "" {
		return errors.New("the cluster secrets differ: " + warning)
	}
	if _, err := (operator.Client{Address: address, Secret: "\ufeff" + secret}).Status(ctx); err == nil {
		return errors.New("the cluster secrets differ, because the node's file has a byte order mark: give this command a copy of that file")
	}
	return handshake.ErrSecret
}

// change calls run for a command that changes the cluster, and prints the outcome on standard error.
func (f *operatorFlags) change(cmd *cobra.Command, fn func(context.Context, clusterClient) (string, error)) error {
	return f.run(cmd, func(ctx context.Context, o clusterClient, _ health.Status) error {
		outcome, err := fn(ctx, o)
		if err == nil {
			cli.DoneLines(cmd, outcome)
		}
		return err
	})
}

// changeNodes is change for a command that names nodes. An empty name stays empty.
func (f *operatorFlags) changeNodes(cmd *cobra.Command, names []string, fn func(context.Context, clusterClient, []string) (string, error)) error {
	nodes := make([]string, len(names))
	for i, name := range names {
		if name == "" {
			continue
		}
		var err error
		if nodes[i], err = cli.ParseNode(name); err != nil {
			return err
		}
	}
	return f.change(cmd, func(ctx context.Context, o clusterClient) (string, error) { return fn(ctx, o, nodes) })
}
