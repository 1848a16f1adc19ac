package democmd

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

const (
	nodeCount                 = 3
	firstPort, lastPort, step = 10911, 31911, 1000 // of brokers; systems give the ports above to outgoing connections
)

// newCluster makes the nodes, whose links lead to the console at an address.
func newCluster(folder, address string) (localcluster.Cluster, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	addresses, err := nodeAddresses()
	if err != nil {
		return nil, err
	}
	nodes, err := localcluster.New(nodeCount, localcluster.Node{Program: []string{program}, Dir: folder, Args: []string{
		"--set=segment-bytes=16MiB", "--set=retention-bytes=128MiB", "--set=disk-max-use=100", "--set=disk-stop-use=99", "--set=sample-interval=2s",
		"--set=external-url=http://" + address, "--kafka-port=0", "--amqp-port=0", "--stomp-port=0",
	}})
	for i, n := range nodes {
		n.Address, n.Args = addresses[i], append(n.Args, "--join="+strings.Join(addresses, ","), "--zone="+zone(i))
	}
	return nodes, err
}

func zone(index int) string { return fmt.Sprintf("zone-%c", 'a'+index) }

// nodeAddresses returns free addresses that have the nodes' numbers, and sort by them: 127.0.0.2:10911 for node 2, or 127.0.0.1:10912 where the
// system has only one loopback address.
func nodeAddresses() ([]string, error) {
	address := func(index, port int) string { return fmt.Sprintf("127.0.0.%d:%d", 1+index, port) }
	if !isFree(address(nodeCount-1, 0)) {
		address = func(index, port int) string { return fmt.Sprintf("127.0.0.1:%d", port+index) }
	}
	for port := firstPort; port <= lastPort; port += step {
		var needed []string
		for shard := range nodeCount {
			for index := range nodeCount {
				needed = append(needed, address(index, port+shard*placement.PortStep))
			}
		}
		if !slices.ContainsFunc(needed, func(a string) bool { return !isFree(a) }) {
			return needed[:nodeCount], nil
		}
	}
	return nil, errors.New("no ports are free for the nodes: stop other demos and servers on this machine")
}

func isFree(address string) bool {
	listener, err := net.Listen("tcp", address)
	return err == nil && listener.Close() == nil
}
