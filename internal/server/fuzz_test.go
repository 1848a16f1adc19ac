package server_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/fuzzinput"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// operationTime ends the operations that wait for messages, or last as long as a session.
const operationTime = 20 * time.Millisecond

// No series of operations from another node makes a server panic, or stores anything with which it cannot start again.
func FuzzOperationsBetweenNodes(f *testing.F) {
	inputs := readOperationInputs(f)
	names := slices.Sorted(maps.Keys(inputs))
	fuzzinput.Series{Inputs: 256, MaxBytes: 64, Start: func(t testing.TB) (func([]byte), func()) {
		node, disk := testcluster.NewNode(t), vfs.NewMem()
		settings := map[string]string{"data": "/data", "segment-bytes": "1MiB", "max-message-bytes": "256KiB"}
		config := testcluster.Config{Settings: settings, Configure: func(o *server.Options) {
			o.Disk, o.Log = disk, fuzzinput.Logger(t)
			o.Dial = func(context.Context, string, string) (net.Conn, error) {
				return nil, errors.New("this test has no network")
			}
		}}
		node.Start(t.Context(), config)
		peer, in := peerOf(t, node.WaitOpen()), fuzzinput.New()
		for field, texts := range validTexts {
			in.Learn(field, texts...)
		}
		require.NoError(t, peer.call("create-topic", time.Minute, map[string]any{"Name": "T"}))
		play := func(input []byte) {
			for in.Use(input); in.More(); {
				name := fuzzinput.Pick(in, names...)
				peer.callFuzzed(name, inputs[name].value(in, "", ""))
			}
		}
		return play, func() {
			node.Stop()
			node.Start(t.Context(), config)
			node.WaitOpen()
		}
	}}.FuzzRandom(f)
}

var validTexts = map[string][]string{
	"topic": {"T"}, "name": {"T", "G"}, "group": {"G"}, "shard": {"broker-a"}, "broker": {"broker-a"}, "clientid": {"c"}, "id": {"c"}, "member": {"c"},
	"key": {"k"}, "body": {"body"}, "expression": {"*", "a"}, "type": {"TAG"}, "expressiontype": {"TAG"}, "producer": {"P"}, "xid": {"1:aa:"},
	"properties": {"TAGS\x01a\x02", "DELAY\x011\x02", "TRAN_MSG\x01true\x02PGROUP\x01P\x02", "__SHARDINGKEY\x01k\x02"},
}

// peer is another node, which has a stream to the router of a server.
type peer struct {
	t      testing.TB
	router *leader.Router
}

func peerOf(t testing.TB, s *server.Server) peer {
	served := s.Parts().Router
	router := leader.New(leader.Options{Control: served.Catalog(), Cluster: &leader.Cluster{Dial: func(context.Context, uint64) (net.Conn, error) {
		near, far := net.Pipe()
		go served.Accept(far)
		return near, nil
	}}})
	t.Cleanup(func() { router.Close() })
	return peer{t, router}
}

func (p peer) call(name string, limit time.Duration, input any) error {
	ctx, cancel := context.WithTimeout(p.t.Context(), limit)
	defer cancel()
	to := leader.Target{Shard: "broker-a", Session: "s", Identity: broker.Identity{Protocol: "http", User: "root", Role: broker.Administrator}}
	_, err := leader.Op[any, struct{}]{Name: name}.Attempt(ctx, p.router, to, broker.Leader{ID: 2}, input)
	return err
}

func (p peer) callFuzzed(name string, input any) {
	err := p.call(name, operationTime, input)
	if p.t.Failed() {
		p.t.Fatalf("%s %.2000s", name, strings.ReplaceAll(fmt.Sprintf("%q", input), strings.Repeat("a", 100), ""))
	}
	if err != nil {
		require.NotContains(p.t, err.Error(), "read the input of", "the fuzzer has to follow operations.txt")
	}
}

// operationInput describes each value in the input of an operation, by its path: "", ".Queues", ".Queues[]".
type operationInput struct {
	kinds map[string]string
	names map[string][]string // of the fields of a struct
}

// readOperationInputs reads the pinned encodings, so that a new operation is fuzzed without a change here.
func readOperationInputs(t testing.TB) map[string]operationInput {
	text, err := os.ReadFile("../testing/archtest/testdata/operations.txt")
	require.NoError(t, err)
	inputs := map[string]operationInput{}
	for _, line := range regexp.MustCompile(`(?m)^(\S+) in(\S*) (\S+)$`).FindAllStringSubmatch(string(text), -1) {
		name, path, kind := line[1], line[2], line[3]
		if inputs[name].kinds == nil {
			inputs[name] = operationInput{map[string]string{}, map[string][]string{}}
		}
		o, dot := inputs[name], strings.LastIndex(path, ".")
		o.kinds[path] = kind
		if dot >= 0 && !strings.ContainsAny(path[dot:], "[{") {
			o.names[path[:dot]] = append(o.names[path[:dot]], path[dot+1:])
		}
	}
	require.NotEmpty(t, inputs)
	return inputs
}

// value makes what is at a path. field is the name of the nearest field.
func (o operationInput) value(in *fuzzinput.Source, path, field string) any {
	kind := o.kinds[path]
	switch kind {
	case "struct":
		return o.fields(in, path)
	case "array":
		var list []any
		for len(list) == 0 || in.OneIn(4) {
			list = append(list, o.value(in, path+"[]", strings.TrimSuffix(field, "s")))
		}
		return list
	case "array-2":
		return []any{o.value(in, path+"[]", field), o.value(in, path+"[]", field)}
	case "map":
		return map[any]any{o.value(in, path+"{key}", "key"): o.value(in, path+"{}", field)}
	case "string":
		return in.Text(cmp.Or(field, "name"))
	case "bytes":
		return []byte(in.Text(field))
	case "bool":
		return in.OneIn(3)
	case "binary":
		if parent, ok := strings.CutSuffix(path, ".From"); ok && o.kinds[parent+".Addr"] != "" || strings.HasSuffix(path, ".Client.Host") { // these have no port
			return netip.MustParseAddr("127.0.0.1")
		}
		return netip.MustParseAddrPort("127.0.0.1:1")
	case "time":
		return time.Unix(in.Number(32), 0)
	case "int", "int64":
		return in.Number(64)
	case "int32":
		return in.Number(32)
	case "float64":
		return float64(in.Number(64))
	case "uint8":
		return uint8(in.Number(8))
	case "uint16":
		return uint16(in.Number(16))
	case "uint32":
		return uint32(in.Number(32))
	case "uint64":
		return uint64(in.Number(64))
	}
	return nil
}

// fields leaves out a few, as a node of an older release does.
func (o operationInput) fields(in *fuzzinput.Source, path string) map[string]any {
	fields := map[string]any{}
	for _, name := range o.names[path] {
		if !in.Unusual() {
			fields[name] = o.value(in, path+"."+name, strings.ToLower(name))
		}
	}
	return fields
}
