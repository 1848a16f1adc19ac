//go:build kafka

package kafka_test

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

var kcatPartition = regexp.MustCompile(`\[(\d+)]`)

// startKcat returns a client for records whose keys and values are words.
func startKcat(_ *testing.T, s *server) client {
	return func(ctx context.Context, c call) (string, error) {
		command := func(args ...string) *exec.Cmd {
			common := []string{"-b", s.brokers}
			if s.faulty() { // otherwise kcat exits once each node has failed, even if not at the same time
				common = append(common, "-E")
			}
			for _, setting := range c.settings {
				common = append(common, "-X", setting)
			}
			return localcluster.Command(ctx, "kcat", append(common, args...)...)
		}
		switch c.verb {
		case "produce":
			return "", kcatProduce(command, c)
		case "time":
			out, err := command("-Q", "-t", c.topic+":0:"+c.args[0]).Output()
			_, offset, _ := strings.Cut(string(out), " offset ")
			return strings.TrimSpace(offset), err
		}
		mode := []string{"-C", "-t", c.topic}
		for _, setting := range c.settings {
			if group, ok := strings.CutPrefix(setting, "group.id="); ok {
				mode = []string{"-G", group, c.topic}
			}
		}
		return "", kcatConsume(ctx, command(slices.Concat([]string{"-u", "-f", `record %p %o %T %k %s\n`}, mode)...), c)
	}
}

func kcatProduce(command func(...string) *exec.Cmd, c call) error {
	input := map[int32][]byte{}
	for _, text := range c.args {
		r := parseRecord(text)
		input[r.partition] = fmt.Appendf(input[r.partition], "%s:%s\n", r.key, r.value)
	}
	for partition, lines := range input {
		cmd := command("-P", "-t", c.topic, "-p", fmt.Sprint(partition), "-K:")
		cmd.Stdin = strings.NewReader(string(lines))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return nil
}

func kcatConsume(ctx context.Context, cmd *exec.Cmd, c call) error {
	// Notes could come in the middle of a record, so they have their own pipe.
	records, notes := bufio.NewScanner(must(cmd.StdoutPipe())), bufio.NewScanner(must(cmd.StderrPipe()))
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Start(); err != nil {
		return err
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		for records.Scan() {
			var r record
			must(fmt.Sscanf(records.Text(), "record %d %d %d %s %s", &r.partition, &r.offset, &r.timestamp, &r.key, &r.value))
			c.report("record", r.String())
		}
	}()
	var log []string
	for notes.Scan() {
		note, kind := notes.Text(), "assigned"
		log = append(log, note)
		if !strings.Contains(note, " rebalanced") {
			continue
		}
		if strings.Contains(note, "revoke") {
			kind = "revoked"
		}
		for _, match := range kcatPartition.FindAllStringSubmatch(note, -1) {
			c.report(kind, match[1])
		}
	}
	<-read
	err := cmd.Wait()
	if ctx.Err() == nil {
		return fmt.Errorf("kcat has ended (%w): %s", err, strings.Join(log, "\n"))
	}
	return nil
}
