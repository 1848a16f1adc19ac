package amqporacle

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/testing/amqptest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// barrierQueue is an empty quorum queue. All such queues share one log, so a basic.get from it waits for the earlier writes of the others.
const barrierQueue = "barrier"

// rabbitMQ is the address of a running RabbitMQ.
type rabbitMQ string

func (r rabbitMQ) address(int) string { return string(r) }

// settle observes until nothing changes any more. An observation passes through each queue and each consumer's channel, and so lets each
// message that is on its way make one more hop.
func (rabbitMQ) settle(p *player, _ string) (answer []string, goOn bool) {
	hops := 2
	if p.theme.cascades {
		hops += p.theme.queues
	}
	for unchanged := 0; unchanged < hops; unchanged++ {
		if p.theme.quorum {
			require.IsType(p.t, &wire.BasicGetEmpty{}, p.call(p.connections[0].channels[0], &wire.BasicGet{Queue: barrierQueue}).Method)
		}
		if now := p.observe(); !slices.Equal(now, answer) {
			answer, unchanged = now, 0
		}
	}
	return answer, true
}

// connectRabbitMQ waits until RabbitMQ has started, and declares the barriers.
func connectRabbitMQ(t *testing.T, address string) rabbitMQ {
	var f fields
	f.add("x-queue-type", "quorum")
	for _, host := range hosts {
		testcluster.Until(t, func() error { return checkStarted(address, host) })
		c, err := amqptest.Dial(address, amqptest.Options{Host: host})
		require.NoError(t, err)
		_, err = amqptest.Call[*wire.QueueDeclareOK](c, 1, &wire.QueueDeclare{Queue: barrierQueue, Durable: true, Arguments: f.table()})
		c.Close()
		require.NoError(t, err)
	}
	return rabbitMQ(address)
}

// checkStarted deletes an empty queue. RabbitMQ listens before its start is complete, and until then it takes no queue for empty.
func checkStarted(address, host string) error {
	c, err := amqptest.Dial(address, amqptest.Options{Host: host})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err = amqptest.Call[*wire.QueueDeclareOK](c, 1, &wire.QueueDeclare{Queue: "started"}); err == nil {
		_, err = amqptest.Call[*wire.QueueDeleteOK](c, 1, &wire.QueueDelete{Queue: "started", IfEmpty: true})
	}
	return err
}

// definitions gives the user guest both [hosts].
const definitions = `{
	"vhosts": [{"name": "/"}, {"name": "shop"}],
	"users": [{"name": "guest", "password": "guest", "tags": []}],
	"permissions": [
		{"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
		{"user": "guest", "vhost": "shop", "configure": ".*", "write": ".*", "read": ".*"}
	]
}`

// startRabbitMQ runs the RabbitMQ of a folder on loopback until the test ends, and returns its address.
func startRabbitMQ(t *testing.T, home string) string {
	folder, ports := t.TempDir(), freePorts(t, 3)
	config := fmt.Sprintf("listeners.tcp.1 = 127.0.0.1:%d\nlog.console = false\nlog.file.level = critical\n", ports[0])
	config += "definitions.import_backend = local_filesystem\ndefinitions.local.path = " + folder + "/definitions.json\n"
	require.NoError(t, os.WriteFile(filepath.Join(folder, "definitions.json"), []byte(definitions), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(folder, "rabbitmq.conf"), []byte(config), 0o644))
	environment := append(os.Environ(),
		"PATH="+filepath.Join(home, "bin")+":"+os.Getenv("PATH"), "HOME="+folder, "RABBITMQ_NODENAME=oracle@localhost",
		"RABBITMQ_CONFIG_FILE="+folder+"/rabbitmq.conf", "RABBITMQ_ENABLED_PLUGINS_FILE="+folder+"/plugins",
		"RABBITMQ_MNESIA_BASE="+folder+"/data", "RABBITMQ_LOG_BASE="+folder+"/log",
		fmt.Sprint("RABBITMQ_DIST_PORT=", ports[1]), fmt.Sprint("ERL_EPMD_PORT=", ports[2]), "ERL_EPMD_ADDRESS=127.0.0.1",
		// With one scheduler, a process that has work runs before the answer to a later request.
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}",
	)
	for _, program := range []string{"epmd", "rabbitmq-server"} { // RabbitMQ would start an epmd that outlives it
		c := exec.CommandContext(t.Context(), filepath.Join(home, "bin", program))
		c.Env, c.Stderr, c.WaitDelay = environment, os.Stderr, time.Minute
		c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
		require.NoError(t, c.Start())
		t.Cleanup(func() { c.Wait() })
	}
	return fmt.Sprint("127.0.0.1:", ports[0])
}

func freePorts(t *testing.T, n int) (ports []int) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports
}
