package main

import (
	"bufio"
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

//go:embed java
var javaSources embed.FS

// javaClient fetches a client and compiles its load. The program's path is the class path.
func javaClient(ctx context.Context, class, version string, artifacts ...string) (program, error) {
	p, err := jars(ctx, class, version, artifacts...)
	if err != nil {
		return p, err
	}
	common, err1 := javaSources.ReadFile("java/Load.java")
	own, err2 := javaSources.ReadFile("java/" + class + ".java")
	if err := errors.Join(err1, err2); err != nil {
		return p, err
	}
	classes, err := cached(fmt.Sprintf("%s-%08x", class, crc32.ChecksumIEEE(append(own, common...))), func(dir string) error {
		if err := os.CopyFS(dir, javaSources); err != nil {
			return err
		}
		_, err := output(exec.CommandContext(ctx, "javac", "-Xlint:all,-path", "-Werror", "-proc:none", "-cp", p.Path, "-d", dir, dir+"/java/Load.java", dir+"/java/"+class+".java"))
		return err
	})
	p.Path += ":" + classes
	return p, err
}

func driveJavaKafka(ctx context.Context, j job) (m measurement, err error) {
	t, err := openKafka(ctx, j)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, t.close(ctx)) }()
	return runJava(ctx, j, "KafkaLoad", strings.Join(j.server.addrs, ","))
}

func driveJavaRocketMQ(ctx context.Context, j job) (measurement, error) {
	if err := createTopic(ctx, j); err != nil {
		return measurement{}, err
	}
	return runJava(ctx, j, "RocketMQLoad", strings.Join(j.server.addrs, ";"))
}

func javaCommand(ctx context.Context, j job, class string, args ...string) *exec.Cmd {
	options := []string{"-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-Duser.home=" + j.server.dir, "-Duser.language=en", "-Duser.country=US", "-cp", j.client, class}
	cmd := exec.CommandContext(ctx, "java", append(options, args...)...)
	cmd.Env, cmd.SysProcAttr = cleanEnvironment(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// runJava runs a load in a new JVM, which therefore warms up for as long as a server's does. Load.java describes arguments and output.
func runJava(ctx context.Context, j job, class, servers string) (m measurement, err error) {
	cmd := javaCommand(ctx, j, class, servers, j.topic)
	for _, number := range []any{
		j.load.producers, j.window, j.size, j.load.consume == meanwhile, j.maxUnread(), j.warm.Milliseconds(), j.duration.Milliseconds(), j.load.declares(j.options),
	} {
		cmd.Args = append(cmd.Args, fmt.Sprint(number))
	}
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(cmd.Env, "NAMESRV_ADDR="+servers), &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return m, err
	}
	if err := cmd.Start(); err != nil {
		return m, err
	}
	var messages int64
	var cpu, declared time.Duration
	var declaredMiB float64
	lines := bufio.NewReader(out)
	if j.load.queues == manyQueues {
		peak := watchMemory(j.server.processIDs()...)
		_, err = fmt.Fscanf(lines, "declared %d\n", &declared)
		declaredMiB = peak()
	}
	if err == nil {
		_, err = fmt.Fscanf(lines, "begin\n")
	}
	if err == nil {
		stop := startMeter(j.server, cmd.Process.Pid)
		_, err = fmt.Fscanf(lines, "end %d %d\n", &messages, &cpu)
		m = stop(messages, cpu)
		m.Declared, m.DeclaredMiB = declared.Seconds(), declaredMiB
	}
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return m, fmt.Errorf("%s: %w: %.300s", class, err, &stderr)
	}
	return m, nil
}
