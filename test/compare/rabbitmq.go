package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// findRabbitMQ returns the folder of an installation. Like the default of -metaq, the script is found from the root of the repository.
func findRabbitMQ(ctx context.Context) (program, error) {
	out, err := output(exec.CommandContext(ctx, "scripts/rabbitmq"))
	if err != nil {
		return program{}, err
	}
	home := strings.TrimSpace(string(out))
	prefix := home + "/lib/rabbitmq/plugins/rabbit-"
	found, _ := filepath.Glob(prefix + "[0-9]*") // a pattern that is wrong finds nothing
	if len(found) != 1 {
		return program{}, fmt.Errorf("%s does not have exactly one release of RabbitMQ", home)
	}
	return program{Path: home, Version: strings.TrimPrefix(found[0], prefix)}, nil
}

// startRabbitMQ starts nodes with default settings. Each joins the first, and listens only when it has done so.
func startRabbitMQ(size int) func(context.Context, *server) error {
	return func(ctx context.Context, s *server) error {
		// Erlang would otherwise start a port mapper that outlives this program.
		mapper := freePort()
		if err := s.launch(s.program+"/bin/epmd", "-address", "127.0.0.1", "-port", strconv.Itoa(mapper)); err != nil {
			return err
		}
		s.brokers = size
		for i := range size {
			dir := fmt.Sprintf("%s/node-%d", s.dir, i)
			s.addrs = append(s.addrs, loopback(freePort()))
			settings := "listeners.tcp.1 = " + s.addrs[i] + "\ndistribution.listener.interface = 127.0.0.1\nlog.console = true\nlog.file = false\n"
			if i > 0 {
				settings += "cluster_formation.peer_discovery_backend = classic_config\ncluster_formation.classic_config.nodes.1 = node-0@localhost\n"
			}
			if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(dir+"/rabbitmq.conf", []byte(settings), 0o644)); err != nil {
				return err
			}
			// With RABBITMQ_ALLOW_INPUT, the script becomes the server instead of its parent.
			err := s.launch("env", "PATH="+s.program+"/bin:"+os.Getenv("PATH"), "HOME="+s.dir, "RABBITMQ_ALLOW_INPUT=1",
				"ERL_EPMD_ADDRESS=127.0.0.1", fmt.Sprint("ERL_EPMD_PORT=", mapper), fmt.Sprint("RABBITMQ_DIST_PORT=", freePort()),
				fmt.Sprintf("RABBITMQ_NODENAME=node-%d@localhost", i), "RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq.conf", "RABBITMQ_MNESIA_BASE="+dir,
				"RABBITMQ_LOG_BASE="+dir, "RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins",
				s.program+"/lib/rabbitmq/sbin/rabbitmq-server", "-noinput", "-start_epmd", "false", "-kernel", "inet_dist_use_interface", "{127,0,0,1}")
			if err != nil {
				return err
			}
			if err := s.await(ctx, s.listening); err != nil {
				return err
			}
		}
		if size > 1 && strings.Count(s.processes[1].Log(), "@localhost' up") < size-1 {
			return errors.New("the nodes have not formed a cluster")
		}
		return nil
	}
}
