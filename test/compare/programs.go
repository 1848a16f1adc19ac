package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// The systems, as the report names them.
const (
	metaQ    = "MetaQ"
	baseline = "Baseline"
	bareWire = "Bare wire"
	kafka    = "Kafka"
	natsJS   = "NATS"
	redisDB  = "Redis"
	rocketMQ = "Apache RocketMQ"
	rabbitMQ = "RabbitMQ"

	kafkaJava    = "Kafka's Java client"
	rocketMQJava = "RocketMQ's Java client"
	perfTest     = "RabbitMQ's PerfTest"
)

const (
	kafkaVersion     = "4.4.0"
	natsVersion      = "v2.15.2"
	rocketMQVersion  = "5.5.1"
	rocketMQFallback = "5.5.0"
	perfTestVersion  = "2.22.1"
)

// A program is a system's executable or class path, or the reason why there is none.
type program struct {
	Path, Version, Missing string
}

// findProgram finds a system's server, and installs it into the user's cache folder if it has to.
func findProgram(ctx context.Context, system string, o options) (program, error) {
	switch system {
	case metaQ:
		return executable(ctx, o.metaq, "version")
	case baseline:
		if o.baseline == "" {
			return program{}, errors.New("-baseline names no earlier build")
		}
		return executable(ctx, o.baseline, "version")
	case kafka:
		return jars(ctx, "kafka", kafkaVersion, "org.apache.kafka:kafka_2.13:"+kafkaVersion, "org.apache.logging.log4j:log4j-slf4j-impl:2.25.5")
	case rocketMQ:
		return findRocketMQ(ctx)
	case kafkaJava:
		return javaClient(ctx, "KafkaLoad", kafkaVersion, "org.apache.kafka:kafka-clients:"+kafkaVersion, "org.slf4j:slf4j-nop:1.7.36")
	case rocketMQJava:
		return javaClient(ctx, "RocketMQLoad", rocketMQFallback, "org.apache.rocketmq:rocketmq-client:"+rocketMQFallback)
	case rabbitMQ:
		return findRabbitMQ(ctx)
	case perfTest:
		return javaClient(ctx, "QueueLoad", perfTestVersion, "com.rabbitmq:perf-test:"+perfTestVersion)
	case natsJS:
		return findNATS(ctx)
	case redisDB:
		return findRedis(ctx)
	}
	self, err := os.Executable()
	return program{Path: self, Version: "part of this tool"}, err
}

func executable(ctx context.Context, name, versionArg string) (program, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return program{}, err
	}
	out, err := output(exec.CommandContext(ctx, path, versionArg))
	if err != nil {
		return program{}, err
	}
	version, _, _ := strings.Cut(string(out), "\n")
	version, _, _ = strings.Cut(version, " sha=")
	path, err = filepath.Abs(path)
	return program{Path: path, Version: version}, err
}

// output runs a command. Its error has the start of what the command said.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		said := strings.Join(strings.Fields(stderr.String()+" "+string(out)), " ")
		return nil, fmt.Errorf("%s: %w: %.300s", filepath.Base(cmd.Path), err, said)
	}
	return out, nil
}

// cached returns a folder of the cache, which install has to create the first time.
func cached(name string, install func(dir string) error) (string, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(base, "metaq", name)
	done := filepath.Join(dir, "installed") // an interrupted installation lacks it
	if _, err := os.Stat(done); err == nil {
		return dir, nil
	}
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Dir(dir), 0o755)); err != nil {
		return "", err
	}
	fmt.Fprintln(os.Stderr, "installing", name)
	if err := install(dir); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, os.WriteFile(done, nil, 0o644)
}

// jars has Maven fetch artifacts, written group:name:version, with what they need.
func jars(ctx context.Context, name, version string, artifacts ...string) (program, error) {
	if _, err := exec.LookPath("java"); err != nil {
		return program{}, err
	}
	dir, err := cached(name+"-"+version, func(dir string) error {
		var pom strings.Builder
		pom.WriteString("<project><modelVersion>4.0.0</modelVersion><groupId>metaq</groupId><artifactId>compare</artifactId><version>1</version><dependencies>")
		for _, artifact := range artifacts {
			part := strings.Split(artifact, ":")
			fmt.Fprintf(&pom, "<dependency><groupId>%s</groupId><artifactId>%s</artifactId><version>%s</version></dependency>", part[0], part[1], part[2])
		}
		pom.WriteString("</dependencies></project>")
		if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(dir+"/pom.xml", []byte(pom.String()), 0o644)); err != nil {
			return err
		}
		_, err := output(exec.CommandContext(ctx, "mvn", "-q", "-B", "-f", dir+"/pom.xml",
			"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory="+dir+"/lib"))
		return err
	})
	return program{Path: dir + "/lib/*", Version: version}, err
}

func findRocketMQ(ctx context.Context) (program, error) {
	fetch := func(version string) (program, error) {
		return jars(ctx, "rocketmq", version, "org.apache.rocketmq:rocketmq-namesrv:"+version, "org.apache.rocketmq:rocketmq-broker:"+version)
	}
	if p, err := fetch(rocketMQVersion); err == nil {
		return p, nil
	}
	p, err := fetch(rocketMQFallback)
	p.Version += ", because Maven could not fetch " + rocketMQVersion
	return p, err
}

func findNATS(ctx context.Context) (program, error) {
	dir, err := cached("nats-"+natsVersion, func(dir string) error {
		cmd := exec.CommandContext(ctx, "go", "install", "github.com/nats-io/nats-server/v2@"+natsVersion)
		cmd.Env = append(os.Environ(), "GOBIN="+dir, "GOWORK=off")
		_, err := output(cmd)
		return err
	})
	if err != nil {
		return program{}, err
	}
	return executable(ctx, dir+"/nats-server", "-v")
}

func findRedis(ctx context.Context) (program, error) {
	if p, err := executable(ctx, "redis-server", "--version"); err == nil {
		return p, nil
	}
	dir, err := cached("redis", func(dir string) error {
		_, err := output(exec.CommandContext(ctx, "micromamba", "create", "-y", "-q", "-p", dir, "-c", "conda-forge", "redis-server"))
		return err
	})
	if err != nil {
		return program{}, fmt.Errorf("install the package redis-server, or micromamba: %w", err)
	}
	return executable(ctx, dir+"/bin/redis-server", "--version")
}
