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

// runJava runs a load in a new JVM, which therefore warms up for as long as a server's does. Load.java describes arguments and output.
func runJava(ctx context.Context, j job, class, servers string) (m measurement, err error) {
	cmd := exec.CommandContext(ctx, "java", "-Xms1g", "-Xmx1g", "-XX:+UseParallelGC", "-Duser.home="+j.server.dir, "-cp", j.client, class, servers, j.topic)
	for _, number := range []any{j.load.producers, j.window, j.size, j.load.consume == meanwhile, j.maxUnread(), j.warm.Milliseconds(), j.duration.Milliseconds()} {
		cmd.Args = append(cmd.Args, fmt.Sprint(number))
	}
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(cleanEnvironment(), "NAMESRV_ADDR="+servers), &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return m, err
	}
	if err := cmd.Start(); err != nil {
		return m, err
	}
	var messages int64
	var cpu time.Duration
	lines := bufio.NewReader(out)
	if _, err = fmt.Fscanf(lines, "begin\n"); err == nil {
		stop := startMeter(j.server, cmd.Process.Pid)
		_, err = fmt.Fscanf(lines, "end %d %d\n", &messages, &cpu)
		m = stop(messages, cpu)
	}
	if err := errors.Join(err, cmd.Wait()); err != nil {
		return m, fmt.Errorf("%s: %w: %.300s", class, err, &stderr)
	}
	return m, nil
}
