//go:build apache

package cluster_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

const (
	brokerA, brokerB = "broker-a", "broker-b"
	nameServer       = "the name server"
	// The ports are fixed: the script import gives the tests a network of their own.
	apacheNames = "127.0.0.1:9876"
	// The second level is the long one of Moving.java. Retries begin at the third.
	delayLevels = "1s 12s 1s 1s 1s 1s 1s 1s"
)

// process is a program whose output goes to a file.
type process struct {
	t     testing.TB
	name  string
	log   string
	cmd   *exec.Cmd
	ended chan struct{}
}

func startProcess(t testing.TB, name string, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{t, name, filepath.Join(t.TempDir(), "log"), cmd, make(chan struct{})}
	log, err := os.Create(p.log)
	require.NoError(t, err)
	defer log.Close()
	cmd.Stderr = log
	if cmd.Stdout == nil {
		cmd.Stdout = log
	}
	require.NoError(t, cmd.Start())
	go func() { cmd.Wait(); close(p.ended) }()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			lines := slices.DeleteFunc(strings.SplitAfter(p.said(), "\n"), func(l string) bool { return strings.Contains(l, " |-INFO in ") }) // of logback itself
			t.Logf("%s said last:\n%s", name, strings.Join(lines[max(len(lines)-lastLines, 0):], ""))
		}
	})
	return p
}

func (p *process) said() string {
	b, _ := os.ReadFile(p.log) // it was created
	return string(b)
}

func (p *process) kill() {
	p.cmd.Process.Kill()
	<-p.ended
}

func (p *process) requireRunning() {
	p.t.Helper()
	select {
	case <-p.ended:
		p.t.Fatalf("%s has ended: %v", p.name, p.cmd.ProcessState)
	default:
	}
}

// wait returns the exit code.
func (p *process) wait() int {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(2 * limit):
		p.t.Fatalf("%s does not end", p.name)
	}
	return p.cmd.ProcessState.ExitCode()
}

// release is a version of Apache RocketMQ. Paths are below test/interop.
type release struct {
	jars, client, program string
	timers                bool // and recall and pop
}

var (
	apache5 = release{"apache/target/lib", "java5", "metaq.interop.Moving5", true}
	apache4 = release{"apache/target/lib4", "java4", "metaq.interop.Moving", false}
)

func interop(t testing.TB, path string) string {
	dir := os.Getenv("METAQ_INTEROP")
	require.NotEmpty(t, dir, "run this test with test/cluster/import")
	return filepath.Join(dir, path)
}

// java makes the command of a small JVM with a home of its own.
func (s *source) java(home string, args ...string) *exec.Cmd {
	cmd := command(s.t.Context(), "java", append([]string{
		"-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Duser.home=" + home, "-Djava.io.tmpdir=" + home,
	}, args...)...)
	cmd.SysProcAttr.Setsid = true // Linux shares a busy processor by session, and the importer should not wait behind hundreds of threads
	cmd.Dir, cmd.Env = home, append(cmd.Env, "ROCKETMQ_HOME="+home, "NAMESRV_ADDR="+s.names)
	return cmd
}

// source is a name server of Apache RocketMQ with its brokers.
type source struct {
	release
	t       testing.TB
	names   string // the address of its name server
	brokers []*process
	lock    sourceLock
}

// sourceLock is what the source and its users need for access keys and TLS. The zero value is an open source.
type sourceLock struct {
	jvm, settings  []string
	key, secret    string
	importerOption []string
	switchOption   []string
}

func startSource(t testing.TB, r release, lock sourceLock, brokers ...string) *source {
	return startApache(t, r, lock, 0, brokers...)
}

// startApache starts a RocketMQ whose ports are higher than the usual ones by shift.
func startApache(t testing.TB, r release, lock sourceLock, shift int, brokers ...string) *source {
	s := &source{release: r, t: t, names: fmt.Sprint("127.0.0.1:", 9876+shift), lock: lock}
	s.launch(nameServer, t.TempDir(), "namesrv.NamesrvStartup", fmt.Sprint("listenPort=", 9876+shift))
	for i, name := range brokers {
		s.brokers = append(s.brokers, s.launchBroker(name, 10911+shift+10*i, t.TempDir()))
	}
	for _, b := range s.brokers {
		b.awaitBoot()
	}
	s.admin(func(ctx context.Context, a *admin.Client) error {
		known, err := a.Brokers(ctx)
		if err == nil && len(known) < len(brokers) {
			err = fmt.Errorf("the name server knows only %v", known)
		}
		return err
	})
	return s
}

func (s *source) launchBroker(name string, port int, home string, settings ...string) *process {
	return s.launch(name, home, "broker.BrokerStartup", slices.Concat([]string{
		"brokerName=" + name, fmt.Sprint("listenPort=", port), "brokerIP1=127.0.0.1", "brokerIP2=127.0.0.1", "namesrvAddr=" + s.names,
		"storePathRootDir=" + home + "/store", "authConfigPath=" + home + "/auth", "messageDelayLevel=" + delayLevels, "recallMessageEnable=true",
		"transactionTimeOut=2000", "transactionCheckInterval=2000", "transactionCheckMax=1000",
		"timerFlushIntervalMs=4000", // each flush compares the whole wheel
		// Small files, a disk that may be nearly full, and no refusals on a busy machine.
		"mappedFileSizeCommitLog=67108864", "mappedFileSizeConsumeQueue=200000", "mappedFileSizeTimerLog=8388608", "maxIndexNum=500000",
		"maxHashSlotNum=100000", "diskMaxUsedSpaceRatio=95", "brokerFastFailureEnable=false", "osPageCacheBusyTimeOutMills=600000",
	}, s.lock.settings, settings)...)
}

func (p *process) awaitBoot() {
	p.t.Helper()
	eventually(p.t, func() error {
		p.requireRunning()
		if !strings.Contains(p.said(), "boot success") {
			return fmt.Errorf("%s does not start", p.name)
		}
		return nil
	})
}

func (s *source) launch(name, home, class string, settings ...string) *process {
	t := s.t
	require.NoError(t, os.WriteFile(filepath.Join(home, "settings"), []byte("bindAddress=127.0.0.1\n"+strings.Join(settings, "\n")), 0o600))
	// 4.9 does not start without these files.
	require.NoError(t, os.MkdirAll(filepath.Join(home, "conf"), 0o700))
	for _, file := range []string{"logback_namesrv.xml", "logback_broker.xml"} {
		require.NoError(t, os.WriteFile(filepath.Join(home, "conf", file), []byte("<configuration/>"), 0o600))
	}
	args := slices.Clone(s.lock.jvm)
	if args == nil {
		args = []string{"-Dtls.server.mode=disabled"} // else it spends seconds on making itself keys
	}
	if s.timers && name != nameServer { // it walks through the million slots of its timer wheel for each flush and each request for its state
		args = append(args, "-XX:TieredStopAtLevel=4")
	}
	for _, p := range []string{"java.nio", "sun.nio.ch", "java.lang", "java.util", "jdk.internal.ref"} {
		args = append(args, "--add-opens=java.base/"+p+"=ALL-UNNAMED")
	}
	return startProcess(t, name, s.java(home, append(args, "-cp", interop(t, s.jars)+"/*", "org.apache.rocketmq."+class, "-c", "settings")...))
}

// admin repeats f until it succeeds.
func (s *source) admin(f func(context.Context, *admin.Client) error) {
	s.t.Helper()
	eventually(s.t, func() error {
		a, err := admin.Connect(s.t.Context(), s.names, admin.Options{Timeout: limit / 2, AccessKey: s.lock.key, SecretKey: s.lock.secret})
		if err != nil {
			return err
		}
		defer a.Close()
		return f(s.t.Context(), a)
	})
}

// createTopics gives each broker the topics.
func (s *source) createTopics(queues int32, topics ...string) {
	s.t.Helper()
	for _, name := range topics {
		s.admin(func(ctx context.Context, a *admin.Client) error {
			return a.PutTopic(ctx, name, admin.TopicConfig{ReadQueues: queues, WriteQueues: queues, Perm: admin.PermRead | admin.PermWrite})
		})
		s.admin(func(ctx context.Context, a *admin.Client) error {
			route, err := a.Route(ctx, name)
			if err == nil && len(route.Brokers) < len(s.brokers) {
				err = fmt.Errorf("topic %s is not on all brokers: %+v", name, route)
			}
			return err
		})
	}
}

// stopBrokers ends them in order, so that they also withdraw their names from the name server.
func (s *source) stopBrokers() {
	for _, b := range s.brokers {
		require.NoError(s.t, b.cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, b := range s.brokers {
		b.wait()
	}
}

// startClients starts Moving.java, and returns its input and output. Its messages have the numbers above after.
func (s *source) startClients(after int) (*process, io.Writer, io.ReadCloser) {
	t, dir := s.t, interop(s.t, s.client)
	cmd := s.java(t.TempDir(), fmt.Sprint("-Dafter=", after), "-Drocketmq.client.rebalance.waitInterval=2000", "-Drocketmq.client.logLevel=WARN",
		"-cp", dir+"/target/classes:"+dir+"/target/lib/*", s.program)
	cmd.Env = append(cmd.Env, "INTEROP_ACCESS_KEY="+s.lock.key, "INTEROP_SECRET="+s.lock.secret)
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, printed, err := os.Pipe()
	require.NoError(t, err)
	defer printed.Close()
	cmd.Stdout = printed
	return startProcess(t, "the Java program", cmd), in, out
}
