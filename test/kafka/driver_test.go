//go:build kafka

package kafka_test

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// A call is something that a client is asked to do, each time with a new producer, consumer or admin.
//
//	create    args: the number of partitions
//	produce   args: records
//	consume   args: the number of partitions, which a consumer without a group assigns to itself
//	time      args: a timestamp; the result is the offset in partition 0
//	transact  args: records, "offset=N" for the scene's group in partition 0, and after each transaction "commit" or "abort"
//	share     consumes in a share group
//	tool      topic: the class; args: the input in hexadecimal, and the arguments; the result is the output in hexadecimal
type call struct {
	verb     string
	settings []string // name=value, as librdkafka names them
	topic    string
	args     []string
	report   func(kind, text string) // gets "assigned" or "revoked" with a partition, and "record"
}

// A client does calls, also concurrently. A consumer closes when ctx ends, and that is no error.
type client func(ctx context.Context, c call) (result string, err error)

// A record has null as nil. Its timestamp is 0 where the client is to choose one.
type record struct {
	partition         int32
	offset, timestamp int64
	key, value        []byte
	headers           []header
}

type header struct {
	name  string
	value []byte
}

func toHex(data []byte) string {
	if data == nil {
		return "-"
	}
	return hex.EncodeToString(data)
}

// String returns "partition,offset,timestamp,key,value,name:value…". Bytes are hexadecimal, and null is "-".
func (r record) String() string {
	fields := []string{fmt.Sprintf("%d,%d,%d", r.partition, r.offset, r.timestamp), toHex(r.key), toHex(r.value)}
	for _, h := range r.headers {
		fields = append(fields, h.name+":"+toHex(h.value))
	}
	return strings.Join(fields, ",")
}

// parseRecord is the reverse of String. It panics if a driver is broken.
func parseRecord(text string) (r record) {
	toBytes := func(text string) []byte {
		if text == "-" {
			return nil
		}
		return must(hex.AppendDecode([]byte{}, []byte(text)))
	}
	must(fmt.Sscanf(text, "%d,%d,%d", &r.partition, &r.offset, &r.timestamp))
	fields := strings.Split(text, ",")
	r.key, r.value = toBytes(fields[3]), toBytes(fields[4])
	for _, field := range fields[5:] {
		name, value, _ := strings.Cut(field, ":")
		r.headers = append(r.headers, header{name, toBytes(value)})
	}
	return r
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A driver is a program that uses a client. It reads the lines "ID verb settings topic arg…" and "ID stop", with tabs between the fields
// and & between the settings. It writes the lines "ID kind text"; the kinds "ok" and "error" end a call.
type driver struct {
	input io.Writer
	ended chan struct{}

	mu    sync.Mutex
	calls []func(kind, text string) // by ID
}

// installed returns a path in the folder that the script has prepared.
func installed(path string) string { return filepath.Join(os.Getenv("METAQ_KAFKA_CLIENTS"), path) }

// java returns the command line for a class, with the jars of a folder.
func java(jars, class string, args ...string) []string {
	path := installed("classes") + ":" + installed(jars) + "/*"
	return append([]string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx768m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", path, class}, args...)
}

func startDriver(t *testing.T, s *server, line ...string) client {
	cmd := localcluster.Command(context.Background(), line[0], append(line[1:], s.brokers)...)
	log := must(os.Create(filepath.Join(t.TempDir(), "log")))
	cmd.Stderr, cmd.Env = log, append(cmd.Env, "NODE_PATH="+installed("node/node_modules"))
	d := &driver{input: must(cmd.StdinPipe()), ended: make(chan struct{})}
	lines := bufio.NewScanner(must(cmd.StdoutPipe()))
	lines.Buffer(nil, 16<<20)
	require.NoError(t, cmd.Start())
	go d.dispatch(lines, log)
	t.Cleanup(func() {
		cmd.Process.Kill()
		<-d.ended
		cmd.Wait()
		log.Close()
		showLog(t, "the client", string(must(os.ReadFile(log.Name()))))
	})
	return d.do
}

func (d *driver) dispatch(lines *bufio.Scanner, log io.Writer) {
	defer close(d.ended)
	for lines.Scan() {
		fields := strings.SplitN(lines.Text(), "\t", 3)
		id, err := strconv.Atoi(fields[0])
		if err != nil || len(fields) < 3 { // a library has printed it
			fmt.Fprintln(log, lines.Text())
			continue
		}
		d.mu.Lock()
		handle := d.calls[id]
		d.mu.Unlock()
		handle(fields[1], fields[2])
	}
}

func (d *driver) do(ctx context.Context, c call) (result string, err error) {
	done := make(chan struct{})
	d.mu.Lock()
	id := strconv.Itoa(len(d.calls))
	d.calls = append(d.calls, func(kind, text string) {
		switch kind {
		case "ok":
			result = text
			close(done)
		case "error":
			err = errors.New(text)
			close(done)
		default:
			c.report(kind, text)
		}
	})
	d.mu.Unlock()
	// A file takes one write at a time, so lines do not mix.
	fmt.Fprintln(d.input, strings.Join(append([]string{id, c.verb, strings.Join(c.settings, "&"), c.topic}, c.args...), "\t"))
	defer context.AfterFunc(ctx, func() { fmt.Fprintf(d.input, "%s\tstop\t\t\n", id) })()
	select {
	case <-done:
		return result, err
	case <-d.ended:
		return "", errors.New("the driver has ended")
	}
}
