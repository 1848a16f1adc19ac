//go:build export

package cluster_test

import (
	"context"
	"crypto/md5"
	"flag"
	"fmt"
	"math/rand/v2"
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
	"github.com/metaqio/metaq/internal/base/objectstore"
)

var (
	exportMessages = flag.Int("export.messages", 100_000, "that are exported")
	exportSpark    = flag.Bool("export.spark", false, "Spark reads the files too")
)

// sendForExport fills the topic orders, and returns the name of a file with a line for each message, for test/export/check.py.
func sendForExport(t *testing.T, g group) string {
	const batch = 100
	var list strings.Builder
	g[0].admin(func(ctx context.Context, a *admin.Client) error {
		err := a.PutTopic(ctx, "orders", admin.TopicConfig{ReadQueues: 4, WriteQueues: 4, Perm: admin.PermRead | admin.PermWrite})
		route, _ := a.Route(ctx, "orders")
		if err != nil || len(route.Brokers) != len(g) {
			return fmt.Errorf("the topic is not on all shards: %+v, %w", route, err)
		}
		queues := route.WriteQueues()
		for n := range *exportMessages / batch {
			messages := make([]admin.Outgoing, batch)
			for i := range messages {
				tag := []string{"new", "paid", "退款"}[rand.N(3)]
				body := fmt.Appendf(nil, "%d/%d\xff%s", n, i, strings.Repeat(fmt.Sprint(rand.Int32()), rand.N(100)))
				messages[i] = admin.Outgoing{Tag: tag, Keys: tag + " all", Properties: [][2]string{{"region", "eu"}, {"n", fmt.Sprint(n)}}, Body: body}
			}
			sent, err := a.Send(ctx, queues[n%len(queues)], messages...)
			require.NoError(t, err)
			for i, m := range messages {
				fmt.Fprintf(&list, "%s %s %x\n", sent[i].ID, m.Tag, md5.Sum(m.Body))
			}
		}
		return nil
	})
	name := filepath.Join(t.TempDir(), "sent")
	require.NoError(t, os.WriteFile(name, []byte(list.String()), 0o600))
	return name
}

// exportPlace runs programs with the variables of a folder or a bucket.
type exportPlace struct{ *backupPlace }

func newExportPlace(p *backupPlace) exportPlace {
	if host, name, isBucket := strings.Cut(strings.TrimPrefix(p.address, "http://"), "/"); isBucket && host != "" {
		p.address, p.environment = "s3://"+name, append(p.environment, "AWS_ENDPOINT_URL=http://"+host, "AWS_ENDPOINT_URL_S3=")
	}
	return exportPlace{p}
}

func (p exportPlace) command(program string, args ...string) *exec.Cmd {
	cmd := command(p.t.Context(), program, args...)
	cmd.Env, cmd.Stderr = append(cmd.Env, p.environment...), p.t.Output()
	return cmd
}

func (p exportPlace) check(sent string, more ...string) {
	cmd := p.command(os.Getenv("METAQ_PYTHON"), append([]string{"../export/check.py", sent, p.address}, more...)...)
	cmd.Stdout = cmd.Stderr
	require.NoError(p.t, cmd.Run())
}

// plans counts the steps that exporters have taken.
func (p exportPlace) plans() (n int) {
	at, err := objectstore.Open(p.address, objectstore.Shared, func(name string) string {
		for _, variable := range p.environment {
			if value, ok := strings.CutPrefix(variable, name+"="); ok {
				return value
			}
		}
		return ""
	})
	require.NoError(p.t, err)
	for _, shard := range []string{"broker-a", "broker-b", "broker-c"} {
		files, err := at.List(p.t.Context(), "_export/plans/"+shard)
		require.NoError(p.t, err)
		n += len(files)
	}
	return n
}

// TestAKilledExportHasEachMessageOnce kills exporters 20 times, every other time two that run at once, and in between a leader.
func TestAKilledExportHasEachMessageOnce(t *testing.T) {
	const kills = 20
	g := newGroup(t).form(3)
	sent := sendForExport(t, g)
	withPlaces(t, func(t *testing.T, at *backupPlace) {
		p := newExportPlace(at)
		export := func(fileSize string) *exec.Cmd {
			return p.command(binary, "export", "parquet", "--topic", "orders", "--to", p.address, "--server", g.addresses(), "--file-size", fileSize, "--timeout=20s")
		}
		for round := range kills {
			exporters, goal := []*exec.Cmd{export("64KiB"), export("80KiB")}[:1+round%2], p.plans()+2+rand.N(4)
			for _, cmd := range exporters {
				require.NoError(t, cmd.Start())
			}
			for begun := time.Now(); p.plans() < goal; <-time.After(rand.N(2 * time.Millisecond)) {
				require.Less(t, time.Since(begun), limit, "the export gets no further")
			}
			for _, cmd := range exporters {
				require.NoError(t, cmd.Process.Kill())
				require.ErrorContains(t, cmd.Wait(), "killed")
			}
		}
		t.Logf("the killed exporters have made %d plans", p.plans())
		victim, last, other := g.at(g.awaitBalance()[0].Leader), export("1MiB"), export("512KiB")
		before := p.plans()
		require.NoError(t, last.Start())
		require.NoError(t, other.Start())
		for begun := time.Now(); p.plans() == before; <-time.After(time.Millisecond) {
			require.Less(t, time.Since(begun), limit, "the export gets no further")
		}
		victim.kill()
		require.NoError(t, last.Wait())
		require.NoError(t, other.Wait())
		victim.start(g.join())
		if *exportSpark {
			p.check(sent, "spark")
		} else {
			p.check(sent)
		}
		g.awaitBalance()
	})
}

// BenchmarkExport compares the export of a backlog with `metaq bench consume`, in turns, and the memory of the export with that for a tenth of the backlog.
func BenchmarkExport(b *testing.B) {
	const rounds, messages = 5, 5_000_000
	g := newGroup(b).form(3)
	run := func(line string) (took, processor time.Duration, peak int64) {
		cmd, begun := command(b.Context(), binary, strings.Fields(line+" --timeout 1m --server "+g.addresses())...), time.Now()
		out, err := cmd.CombinedOutput()
		require.NoError(b, err, "%s", out)
		return time.Since(begun), cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss >> 10
	}
	export := func(topic string) (took, processor time.Duration, peak int64) {
		dir := b.TempDir()
		defer os.RemoveAll(dir)
		return run("export parquet --topic " + topic + " --to " + dir)
	}
	for topic, count := range map[string]int{"small": messages / 10, "large": messages} {
		run(fmt.Sprintf("bench produce --topic %s --count %d --batch 100 --in-flight 8 --warm-up 0s", topic, count))
	}
	var percents, peaks, smallPeaks []int64
	for range rounds {
		read, readCost, _ := run("bench consume --topic large --to-end --warm-up 0s")
		took, cost, peak := export("large")
		_, _, small := export("small")
		b.Logf("consume: %.0f messages/s, %v each; export: %.0f messages/s, %v each, %d MiB; a tenth: %d MiB",
			messages/read.Seconds(), readCost/messages, messages/took.Seconds(), cost/messages, peak, small)
		percents, peaks, smallPeaks = append(percents, int64(100*read/took)), append(peaks, peak), append(smallPeaks, small)
	}
	slices.Sort(percents)
	b.Logf("the export has %v %% of the consumer's rate; peaks of %d MiB, and %d MiB for a tenth", percents, slices.Max(peaks), slices.Max(smallPeaks))
	require.LessOrEqual(b, slices.Max(peaks), int64(256))
	b.ReportMetric(float64(percents[rounds/2])/100, "export/consume")
}
