package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
)

// proxy is a real load balancer with the manual's configuration.
type proxy struct {
	name, file string
	args       func(config string) []string
	// localize adapts a configuration to a folder of its own.
	localize func(config, dir string) string
}

var proxies = []proxy{
	{"nginx", "nginx.conf",
		func(config string) []string { return []string{"-e", "stderr", "-c", config} },
		func(config, dir string) string {
			config = strings.Replace(config, "http {", "http { access_log off;", 1)
			return config + fmt.Sprintf("daemon off; master_process off; pid %s/pid;", dir)
		}},
	{"haproxy", "haproxy.cfg",
		func(config string) []string { return []string{"-f", config} },
		func(config, _ string) string { // the nodes have one port each
			config, _, _ = strings.Cut(config, "listen shards-of-a")
			return strings.ReplaceAll(config, "check port 8080", "check") + "global\n maxconn 4096\n"
		}},
}

var (
	started        atomic.Int32 // proxies
	runningProxies sync.WaitGroup

	nodeInConfig   = regexp.MustCompile(`node-([a-c]):\d+`)
	listenInConfig = regexp.MustCompile(`(listen|bind) :?(\d+)`)
)

// start puts the proxy in front of three nodes until ctx ends. It returns a server whose gRPC addresses are the proxy's.
func (p proxy) start(ctx context.Context, c cluster) (*server, error) {
	text, err := os.ReadFile(filepath.Join(*balancers, p.file))
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(*state, p.name+"-")
	if err != nil {
		return nil, err
	}
	certificate, file := filepath.Join(dir, "metaq.pem"), filepath.Join(dir, p.file)
	pem, err := exec.Command("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-keyout", "-").Output()
	if err != nil {
		return nil, fmt.Errorf("openssl: %w", err)
	}
	config := strings.ReplaceAll(p.localize(string(text), dir), "/etc/ssl/metaq.pem", certificate)
	config = nodeInConfig.ReplaceAllStringFunc(config, func(node string) string { return c[node[len("node-")]-'a'].Broker })
	// Another address of loopback has the manual's ports free, also for a second run at the same time.
	host := fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()>>8&127, os.Getpid()&255, 1+started.Add(1))
	config = listenInConfig.ReplaceAllString(config, "$1 "+host+":$2")
	if err := cmp.Or(os.WriteFile(certificate, pem, 0o600), os.WriteFile(file, []byte(config), 0o600)); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, p.name, p.args(file)...)
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	runningProxies.Go(func() { _ = cmd.Wait() }) // it is killed
	front := *c[0]
	front.GRPC, front.GRPCWithTLS = host+":8081", host+":8443"
	starting, cancel := context.WithTimeout(ctx, limit/6)
	defer cancel()
	return &front, poll(starting, func() error {
		conn, err := net.Dial("tcp", front.GRPC)
		if err != nil {
			return fmt.Errorf("%w: %s", err, tail(log.Name()))
		}
		return conn.Close()
	})
}
