package democmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/tools/demo"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

const startTime = 2 * time.Minute

// New returns the command `metaq demo`.
func New() *cobra.Command {
	cmd := &cobra.Command{
		Use: "demo", Short: "Run three nodes with a small shop's traffic, to look around",
		Long: "Starts a cluster of three nodes on this machine, with producers and consumers, and prints the address of its console.\n" +
			"You can kill nodes and start them again. The data are in a temporary folder, which is deleted at the end.",
		Example: "  metaq demo", Args: cli.Args(cobra.NoArgs),
	}
	port := cmd.Flags().Uint16("port", 9876, "`PORT` on 127.0.0.1 for the console, clients and commands; 0: any free one")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", *port))
		if err != nil {
			return fmt.Errorf("%w\nstop the server that has this port, or give another --port", err)
		}
		defer listener.Close()
		return cli.Interruptible(cmd, func(ctx context.Context) (err error) {
			folder, err := os.MkdirTemp("", "metaq-demo-")
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
			return run(ctx, cmd, folder, listener)
		})
	}
	return cmd
}

// run serves clients and the console at a listener, which passes each connection on to a node that lives.
func run(ctx context.Context, cmd *cobra.Command, folder string, front net.Listener) error {
	address := front.Addr().String()
	fronts, sentences := map[string]net.Listener{daemon.ListenerNameserver: front}, ""
	for _, p := range protocols {
		listener, sentence, err := p.listen(address == usualAddress)
		if err != nil {
			return err
		}
		defer listener.Close()
		fronts[p.listener], sentences = listener, sentences+sentence+"\n"
	}
	nodes, err := newCluster(folder, address)
	if err != nil {
		return err
	}
	cli.Done(cmd, "starting three nodes in %s", folder)
	starting, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	if err := nodes.Start(starting); err != nil {
		return err
	}
	defer nodes.Kill()
	shop, err := demo.Open(starting, []string{nodes[0].Address, nodes[1].Address, nodes[2].Address})
	if err != nil {
		return err
	}
	var traffic sync.WaitGroup
	defer traffic.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	traffic.Go(func() { shop.Run(ctx) })
	for name, listener := range fronts {
		traffic.Go(func() { nodes.Relay(ctx, listener, name) })
	}

	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "\nThe console is at http://%s/console/, and clients and commands use %[1]s.\n%s", address, sentences)
	fmt.Fprintf(out, "These addresses work whichever node is down.\n\nThe shop has these consumer groups:\n%s\n\n", demo.Groups)
	fmt.Fprintf(out, "  NODE  %-16s ZONE\n", "ADDRESS")
	for i, n := range nodes {
		fmt.Fprintf(out, "  %-5d %-16s %s\n", i+1, n.Address, zone(i))
	}
	fmt.Fprintln(out, "\nType 1, 2 or 3 and Enter to kill that node, or to start it again. Type q and Enter, or press Ctrl-C, to end.")
	return obey(ctx, cmd, nodes, "http://"+address+"/console/nodes")
}

// obey kills and starts nodes as the user commands, until the user ends the demo. End of input is ignored, so the demo can run in the
// background.
func obey(ctx context.Context, cmd *cobra.Command, nodes localcluster.Cluster, nodesPage string) error {
	lines, out := make(chan string), cmd.OutOrStdout()
	go func() { // a read cannot be interrupted; it ends with the process
		for input := bufio.NewScanner(cmd.InOrStdin()); input.Scan(); {
			lines <- strings.TrimSpace(input.Text())
		}
	}()
	for {
		var line string
		select {
		case <-ctx.Done():
			return nil
		case line = <-lines:
		}
		switch number, _ := strconv.Atoi(line); {
		case line == "q":
			return nil
		case number < 1 || number > len(nodes):
			fmt.Fprintln(out, "Type 1, 2, 3 or q.")
		case nodes[number-1].CheckRunning() == nil:
			nodes[number-1].Kill()
			if err := os.RemoveAll(nodes[number-1].ReadyFile()); err != nil { // another program may take the ports that the file names
				return err
			}
			fmt.Fprintf(out, "Node %d is killed. %s\n", number, afterKill(nodes, nodesPage))
		default:
			if err := nodes[number-1].Start(); err != nil {
				return err
			}
			fmt.Fprintf(out, "Node %d is starting, and catches up. Look at %s\n", number, nodesPage)
		}
	}
}

// afterKill says what to do next.
func afterKill(nodes localcluster.Cluster, nodesPage string) string {
	running := 0
	for _, n := range nodes {
		if n.CheckRunning() == nil {
			running++
		}
	}
	if running <= len(nodes)/2 {
		return "The cluster serves only while two nodes run: type the number of a dead node to start it."
	}
	return "Look at " + nodesPage
}
