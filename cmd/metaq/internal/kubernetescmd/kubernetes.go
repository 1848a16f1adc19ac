package kubernetescmd

import (
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/kubernetes"
)

// New returns the command `metaq kubernetes`.
func New() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use: "kubernetes", Short: "Run the helpers of the Helm chart",
		Long:    "The pods of the Helm chart run these commands. They are not meant to be typed.",
		Example: "  metaq kubernetes control --name metaq --domain metaq-nodes.default.svc.cluster.local",
	})
	cmd.AddCommand(newControl(), newPrepareUpgrade(), newPrepareStop(), newZone())
	return cmd
}

func clusterFlags(cmd *cobra.Command) *kubernetes.Cluster {
	c, flags := new(kubernetes.Cluster), cmd.Flags()
	flags.StringVar(&c.Name, "name", "", "`NAME` of the StatefulSet")
	flags.StringVar(&c.Domain, "domain", "", "DNS `NAME` of its headless service")
	cli.DurationVar(flags, &c.Pause, "pause", 30*time.Second, "how long a pod serves after it was told to stop")
	file := flags.String("cluster-secret-file", "/etc/metaq/secret/cluster-secret", "`FILE` with the cluster secret")
	c.Secret = func() (string, error) { return daemon.ReadSecret(*file, "") }
	return c
}

func newControl() *cobra.Command {
	cmd := &cobra.Command{
		Use: "control", Short: "Replace outdated pods while the cluster survives that, and grow volumes",
		Example: "  metaq kubernetes control --name metaq --domain metaq-nodes.default.svc.cluster.local",
		Args:    cli.Args(cobra.NoArgs),
	}
	cluster := clusterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		api, err := kubernetes.InCluster()
		if err != nil {
			return err
		}
		controller := kubernetes.Controller{API: api, Cluster: *cluster, Log: daemon.NewLogger(cmd.ErrOrStderr(), new(slog.LevelVar))}
		controller.Run(cmd.Context())
		return nil
	}
	return cmd
}

func newPrepareUpgrade() *cobra.Command {
	cmd := &cobra.Command{
		Use: "prepare-upgrade", Short: "Check an upgrade, and remove the nodes that it would stop for good",
		Example: "  metaq kubernetes prepare-upgrade --name metaq --domain metaq-nodes.default.svc.cluster.local --replicas 3",
		Args:    cli.Args(cobra.NoArgs),
	}
	cluster, flags := clusterFlags(cmd), cmd.Flags()
	var volumes kubernetes.Volumes
	replicas := flags.Int("replicas", 3, "the `NUMBER` of pods after the upgrade")
	settings := flags.String("config", "", "`FILE` with the new settings")
	flags.StringVar((*string)(&volumes.Size), "volume-size", "", "the new `SIZE` of the volumes; default: they are not checked")
	flags.StringVar((*string)(&volumes.ClaimSize), "claim-size", "", "the `SIZE` in the new claim template")
	flags.StringVar(&volumes.Class, "storage-class", "", "the `CLASS` in the new claim template")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if *settings != "" {
			if _, _, err := daemon.Load(daemon.Sources{Files: []string{*settings}, Environ: os.Environ()}); err != nil {
				return err
			}
		}
		upgrade := kubernetes.Upgrade{Cluster: *cluster, Replicas: *replicas, Progress: func(step string) { cli.DoneLines(cmd, step) }}
		if volumes.Size != "" {
			upgrade.Volumes = &volumes
		}
		if upgrade.API, err = kubernetes.InCluster(); err != nil {
			return err
		}
		return upgrade.Prepare(cmd.Context())
	}
	return cmd
}

func newPrepareStop() *cobra.Command {
	cmd := &cobra.Command{
		Use: "prepare-stop", Short: "Delay the stop of a pod until clients have current routes",
		Example: "  metaq kubernetes prepare-stop --name metaq --domain metaq-nodes.default.svc.cluster.local",
		Args:    cli.Args(cobra.NoArgs),
	}
	cluster := clusterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		pod := os.Getenv("POD_NAME")
		if pod == "" {
			return cli.Usagef("POD_NAME is not set: this command runs in a pod of the Helm chart")
		}
		return cluster.PrepareStop(cmd.Context(), pod)
	}
	return cmd
}

func newZone() *cobra.Command {
	cmd := &cobra.Command{
		Use: "zone MACHINE FILE", Short: "Write the zone of a Kubernetes node into a settings file",
		Example: "  metaq kubernetes zone worker-1 /etc/metaq/zone/zone.yaml",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		api, err := kubernetes.InCluster()
		if err != nil {
			return err
		}
		zone, err := api.Zone(cmd.Context(), args[0])
		if err != nil {
			return fmt.Errorf("read the zone of %s: %w", args[0], err)
		}
		return os.WriteFile(args[1], fmt.Appendf(nil, "zone: %q\n", zone), 0o644)
	}
	return cmd
}
