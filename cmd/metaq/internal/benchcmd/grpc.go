package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/tools/bench"
)

// classicOnly are the flags that gRPC cannot express, each with the reason.
var classicOnly = [][2]string{
	{"header", "gRPC has one encoding"},
	{"queues", "with gRPC the server chooses the queues"},
	{"producer-group", "the group of a gRPC producer is its topic"},
	{"commit", "gRPC consumers acknowledge each message"},
}

// grpcPort is the port of an --endpoint that has none.
const grpcPort = "8081"

var grpcOnly = []string{"endpoint", "ack-batch", "acks-in-flight"}

func (f *benchFlags) usesGRPC() bool { return f.protocol == bench.ProtocolGRPC }

// checkProtocol refuses the flags of the other protocol.
func (f *benchFlags) checkProtocol(cmd *cobra.Command, _ []string) error {
	if !f.usesGRPC() && f.protocol != bench.ProtocolClassic {
		return cli.Usagef("protocol %q: it is classic or grpc", f.protocol)
	}
	for _, flag := range classicOnly {
		if f.usesGRPC() && cmd.Flags().Changed(flag[0]) {
			return cli.Usagef("--%s goes with --protocol classic: %s", flag[0], flag[1])
		}
	}
	if f.endpoint != "" {
		var err error
		if f.grpcServers, err = cli.ParseAddresses(f.endpoint, grpcPort); err != nil {
			return err
		}
	}
	for _, flag := range grpcOnly {
		if !f.usesGRPC() && cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s goes with --protocol grpc", flag)
		}
	}
	return nil
}

// endpoints are the gRPC servers of a load; none with the classic protocol.
func (f *benchFlags) endpoints() []string {
	if !f.usesGRPC() {
		return nil
	}
	if f.grpcServers != nil {
		return f.grpcServers.HostPorts()
	}
	return f.server.Addresses().HostPorts()
}

// explain adds the usual cause to the error of a gRPC load that could not start.
func (f *benchFlags) explain(err error) error {
	if errors.Is(err, bench.ErrNoGRPC) && f.endpoint == "" {
		return fmt.Errorf("%w\nApache RocketMQ serves gRPC only at its proxy: name that with --endpoint", err)
	}
	return err
}

func addAckFlags(cmd *cobra.Command, o *bench.ConsumeOptions) {
	cmd.Flags().IntVar(&o.AckBatch, "ack-batch", 1, "with gRPC: messages in one acknowledgement; the official clients send 1")
	cmd.Flags().IntVar(&o.AcksInFlight, "acks-in-flight", 32, "with gRPC: acknowledgements that a connection has under way")
}

// createGroupAt creates a group with offsets at a start position, because a gRPC consumer cannot choose where it begins.
func createGroupAt(ctx context.Context, c *admin.Client, group, topic string, at admin.Place) error {
	if err := c.PutGroup(ctx, group, admin.DefaultGroup()); err != nil {
		return err
	}
	plan, err := c.PlanReset(ctx, group, topic, at)
	if err != nil {
		return err
	}
	return c.ApplyReset(ctx, group, plan)
}

func newEcho() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "echo",
		Short: "Answer gRPC sends without storing them, as a baseline",
		Long: "Runs a bare gRPC server that decodes each send and answers with its message IDs, until it is interrupted.\n" +
			"A load against it shows what gRPC alone costs on this machine. The load still takes its topic from --server.",
		Example: "  metaq bench echo --listen 127.0.0.1:8082\n  metaq bench produce --protocol grpc --endpoint 127.0.0.1:8082 --in-flight 64",
		Args:    cli.Args(cobra.NoArgs),
	}
	address := cmd.Flags().String("listen", "127.0.0.1:8082", "`ADDRESS` to listen on")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return cli.Interruptible(cmd, func(ctx context.Context) error {
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", *address)
			if err != nil {
				return err
			}
			cli.Done(cmd, "answering gRPC sends at %s", l.Addr())
			return bench.ServeEcho(ctx, l)
		})
	}
	return cmd
}
