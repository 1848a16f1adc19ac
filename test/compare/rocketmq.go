package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
)

func startRocketMQ(ctx context.Context, s *server) error {
	port := freePort()
	s.addrs, s.brokers = []string{loopback(port)}, 1
	names := fmt.Appendf(nil, "bindAddress=127.0.0.1\nlistenPort=%d\n", port)
	// Without fast failure the broker queues requests instead of rejecting them.
	broker := fmt.Appendf(nil, `bindAddress=127.0.0.1
brokerIP1=127.0.0.1
listenPort=%d
namesrvAddr=%s
storePathRootDir=%s/store
flushDiskType=ASYNC_FLUSH
brokerFastFailureEnable=false
`, freePort(), s.addrs[0], s.dir)
	if err := errors.Join(os.WriteFile(s.dir+"/names.conf", names, 0o644), os.WriteFile(s.dir+"/broker.conf", broker, 0o644)); err != nil {
		return err
	}
	java := []string{
		"java", "-Duser.home=" + s.dir, "-Djava.io.tmpdir=" + s.dir, "-cp", s.program,
		"--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED", "--add-exports=java.base/sun.nio.ch=ALL-UNNAMED",
		"--add-opens=java.base/java.nio=ALL-UNNAMED", "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
		"--add-opens=java.base/java.lang=ALL-UNNAMED", "--add-opens=java.base/java.util=ALL-UNNAMED",
	}
	if err := s.launch(slices.Concat(java, []string{"-Xmx128m", "org.apache.rocketmq.namesrv.NamesrvStartup", "-c", "names.conf"})...); err != nil {
		return err
	}
	if err := s.await(ctx, s.listening); err != nil { // a broker that misses its name server tries again only after 10 s
		return err
	}
	return s.launch(slices.Concat(java, []string{"-Xms2g", "-Xmx2g", "-XX:+UseG1GC", "org.apache.rocketmq.broker.BrokerStartup", "-c", "broker.conf"})...)
}
