package entry

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// samples is every command, with and without contents.
func samples() []Command {
	topic := Topic{
		Name: "T", ReadQueues: 4, WriteQueues: 1 << 30, Perm: 7, MultiTag: true, SysFlag: -1, Order: true, Attributes: map[string]string{"b": "2", "a": "1", "": "x", "e": ""},
	}
	group := Group{
		Name: "G", ConsumeEnable: true, FromMinEnable: true, BroadcastEnable: true, Orderly: true, RetryQueues: 2, RetryMaxTimes: -1, BrokerID: -3,
		SlowBrokerID: 1 << 40, NotifyIDsChanged: true, SysFlag: 5, TimeoutMinutes: 15, RetryPolicy: `{"type":"EXPONENTIAL"}`, Attributes: map[string]string{"k": "v"},
		Forbidden: []string{"T", "U"},
	}
	items := []QueueAt{{0, 0}, {7, 1 << 40}, {1, 5}, {-1, -1}}
	return []Command{
		&PutTopic{Topic: Topic{Name: topic.Name, Shards: map[string]Topic{"b": topic, "c": {Name: topic.Name, ReadQueues: 1}}}},
		&PutTopic{Topic: Topic{Name: "T", ID: 1<<64 - 1}}, &PutGroup{Group: Group{Name: "G", ID: 1 << 63}, Actor: "a"},
		&PutTopic{}, &PutTopic{Topic: topic, Actor: "someone at 10.0.0.1:5"}, &DeleteTopic{}, &DeleteTopic{Name: "T", Actor: "a"},
		&PutGroup{}, &PutGroup{Group: group, Actor: "a"}, &PutGroup{Group: DefaultGroup("G")}, &DeleteGroup{}, &DeleteGroup{Name: "G", CleanOffsets: true, Actor: "a"},
		&CommitOffsets{}, &CommitOffsets{Group: "G", Topic: "T", Items: items}, &ResetOffsets{}, &ResetOffsets{Group: "G", Topic: "T", Items: items, Pending: true, Actor: "a"},
		&CommitOffsets{Group: "G", Topic: "T", Fence: &Fence{Queue: 3, Version: 9, Until: 1 << 40, Members: []Member{{"c1", "G"}, {}}}},
		&DropLog{}, &DropLog{Before: 1 << 50, Reason: "old"}, &TimerDone{}, &TimerDone{Parked: message.Position(1 << 50), Due: 1 << 41, Outcome: Recalled, Actor: "a"},
		&PutSetting{}, &PutSetting{Name: "n", Value: strings.Repeat("long", 1000), Actor: "a"},
		&CommitOffsets{Items: items, Stated: &StatedCommit{-2, 7, "m"}}, &ResetOffsets{Items: items, Stated: &StatedCommit{LeaderEpoch: NoEpoch}},
		&EndTransaction{}, &EndTransaction{Half: 1 << 50, Decision: Commit, Answer: true, Actor: "p at 10.0.0.1:5"}, &EndTransaction{Half: 1, Decision: Resume},
		&CheckTransaction{}, &CheckTransaction{Half: 1 << 50, Checks: 15, Next: 1 << 41, Others: 3, Sender: 1 << 62},
		&Pop{}, &Pop{Group: "G", Topic: "T", Time: 1 << 41, Invisible: 60_000, Items: []Popped{
			{Queue: 3, From: -1, Next: 40, Base: 8, Bits: 1<<32 - 1, Places: []byte{1, 2, 3}}, {From: 40, Next: 840},
		}},
		&Pop{Group: "G", Topic: "T", Items: []Popped{{Base: 1, Bits: 1 << 63}}, Order: true, Attempt: "a", Count: 2},
		&AckPops{}, &AckPops{Group: "G", Topic: "T", Items: []Acked{{}, {3, 1 << 41, 8, 1<<64 - 1}}},
		&ReturnPops{}, &ReturnPops{Group: "G", Topic: "T", Items: []Acked{{3, 1 << 41, 8, 5}}},
		&RenewPops{}, &RenewPops{Group: "G", Topic: "T", Items: []Acked{{Queue: 1, Time: 1 << 41, Base: 7, Bits: 5}}, Until: 1<<41 + 9},
		&SkipOffsets{}, &SkipOffsets{Topic: "T", Items: []QueueAt{{Queue: 2, Offset: 1 << 40}}}, &Backdate{}, &Backdate{Oldest: 1 << 41},
		&PostponePop{}, &PostponePop{HidePop{Group: "G", Topic: "T", Offset: 8, Was: 1 << 41, Time: 1 << 41, Invisible: -1 << 41}},
		&HidePop{}, &HidePop{Group: "G", Topic: "T", Queue: 3, Offset: 8, Was: 1 << 41, Time: 1<<41 + 5, Invisible: 10_000},
		&EndPops{}, &EndPops{Before: 1 << 41}, &EndPops{Back: 3600_000}, &PopMode{}, &PopMode{Group: "G", Topic: "T", Pop: true, Share: -1, Actor: "a"},
		&PutOverride{}, &PutOverride{Override{Name: "n", Value: "v", Replaces: "r", Time: 1 << 41, Actor: "a"}}, &DeleteOverride{}, &DeleteOverride{Name: "n"},
		&PopFIFO{}, &PopFIFO{
			Group: "G", Topic: "T", Queue: 3, From: -1, Next: 900, Read: []Queued{{0, Location{1 << 40, 90}, 1<<64 - 1}, {700, Location{1 << 41, 90}, 0}}, Filter: 1<<32 - 1,
			Leased: []message.QueueOffset{0, 700}, Time: 1 << 41, Invisible: 60_000, Attempt: "a", Repeat: true,
		},
		&RequeuePop{}, &RequeuePop{Group: "G", Topic: "T", Queue: 3, Offset: 8, Uncounted: true},
		&FilterQueued{}, &FilterQueued{Group: "G", Topic: "T", Queue: 3, Offsets: []message.QueueOffset{8, 1 << 40}, Filter: 7, Drop: true},
		&PutRecord{}, &PutRecord{Table: "t", Key: "k", Value: "{}"},
		&DeleteOffsets{}, &DeleteOffsets{Group: "G", Topic: "T", Actor: "a"},
		&PlanObject{}, &PlanObject{Topic: "T", Name: "a/b"}, &ExpireObjects{}, &ExpireObjects{1 << 63, 2, 3, 4, 5}, &ForgetObjects{}, &ForgetObjects{1, 2, "a/b"},
		&AddObject{}, &AddObject{1, []QueueAt{{1, 2}}, Object{"a/b", 1, 2, 3, 4, 5, 6, 7, []QueueAt{{1, 9}}}}, &DisownObjects{},
		&RetainTopic{}, &RetainTopic{"T", true, 1 << 40, true}, &Compact{Marks: true, Tombstones: 7},
		&ProducerBatch{}, &ProducerBatch{Topic: "T", TopicID: 1 << 63, Queue: 7, Producer: 1<<63 - 1, Epoch: 2, First: 1<<31 - 1, Count: 3, Offset: -1},
		&TransactionBatch{}, &TransactionBatch{ProducerTransaction{1<<63 - 1, 1 << 51, 2, "job-1", "u", 60_000}, "T", 7, 3, 1 << 40},
		&EndProducerTransaction{}, &EndProducerTransaction{1<<63 - 1, 1 << 51, true},
		&OwnQueues{}, &OwnQueues{Group: "G", Topic: "T", Queues: []int32{0, 7, 65535, -1}, Client: "10.0.0.1@4711"}, &OwnQueues{Group: "G", Topic: "T", Queues: []int32{3}},
		&PrepareBranch{}, &PrepareBranch{XID: "1:ab:", Digest: 1<<64 - 1, Owner: "u", Messages: [][]byte{{1}, {}}, Leases: []Lease{{}, {"G", "T", 3, 1 << 40, 1 << 41}}},
		&EndBranch{}, &EndBranch{XID: "1:ab:", Digest: 7, Decision: Rollback, Heuristic: true, Actor: "a"},
		&AuditRecord{}, &AuditRecord{What: "put KV configuration", Detail: "N/k=v", Actor: "a"},
		&PutLights{}, &PutLights{Names: []string{"%LMQ%a", "%LMQ%b"}}, &Compact{}, &Compact{Topic: "T", Queue: 3, Before: 900, Left: 7, Gone: []Superseded{{5, 1 << 40}, {6, 1<<40 + 200}, {700, 1 << 41}}}, &TrimQueues{}, &TrimQueues{Topic: "T", Items: items, Reason: "old"},
	}
}

// blank is an empty command of the same kind.
func blank(c Command) Command { return reflect.New(reflect.TypeOf(c).Elem()).Interface().(Command) }

func TestEveryCommandIsReadAsItWasWritten(t *testing.T) {
	sampled := map[Kind]bool{}
	for _, c := range samples() {
		sampled[c.Kind()] = true
		body := c.AppendBody(nil)
		require.Equal(t, body, c.AppendBody(nil), "equal commands have equal bytes")
		got := blank(c)
		require.NoError(t, got.ParseBody(body))
		require.Equal(t, c, got)
		again := blank(c)
		require.NoError(t, again.ParseBody(append(body, 0x7a|0x80, 0x7f, 0))) // an unknown field behind
		require.Equal(t, c, again)
	}
	require.Equal(t, Kinds(), slices.Sorted(maps.Keys(sampled)), "samples has every command")
}

func TestKindsAreAllThatAreDeclared(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "command.go", nil, 0)
	require.NoError(t, err)
	declared := 0
	ast.Inspect(file, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok {
			if of, ok := v.Type.(*ast.Ident); ok && of.Name == "Kind" {
				declared += len(v.Names)
			}
		}
		return true
	})
	require.Len(t, Kinds(), declared, "each kind has its line in the table of parse.go")
	for _, k := range Kinds() {
		c, err := Raw{Kind: k}.Parse()
		require.NoError(t, err)
		require.Equal(t, k, c.Kind())
	}
}

// What programs of format 1 know does not change any more.
func TestAKindNamesTheFormatThatItNeeds(t *testing.T) {
	var known []Kind
	for _, k := range Kinds() {
		if k.Format() == 1 {
			known = append(known, k)
		}
	}
	require.Equal(t, []Kind{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 24, 32, 33, 34, 40, 41, 42, 43, 44, 45}, known)
	require.Equal(t, 2, KindOwnQueues.Format())
	require.Equal(t, 5, KindPutRecord.Format())
	require.Equal(t, []int{3, 3, 3}, []int{KindPutOverride.Format(), KindDeleteOverride.Format(), KindDeleteOffsets.Format()})
}

func TestARunOfCommandsIsReadInOrder(t *testing.T) {
	var run []byte
	for _, c := range samples() {
		run = Append(run, c)
	}
	r := NewReader(run)
	for _, c := range samples() {
		raw, ok := r.Next()
		require.True(t, ok)
		require.Equal(t, c.Kind(), raw.Kind)
		require.Equal(t, c.AppendBody(nil), append([]byte(nil), raw.Body...))
	}
	_, ok := r.Next()
	require.False(t, ok)
	require.NoError(t, r.Err())
}

// The length of a body is a varint: bodies around its steps.
func TestLengthsOfBodies(t *testing.T) {
	for _, n := range []int{0, 1, 120, 121, 122, 123, 124, 125, 126, 127, 128, 129, 16370, 16380, 16381, 16382, 16383, 16384, 16385, 70_000} {
		c := &PutSetting{Value: strings.Repeat("v", n), Actor: "end"}
		run := Append(Append([]byte("before"), c), &TimerDone{Parked: 9})
		r := NewReader(run[len("before"):])
		raw, ok := r.Next()
		require.True(t, ok)
		var got PutSetting
		require.NoError(t, got.ParseBody(raw.Body))
		require.Equal(t, *c, got, n)
		raw, ok = r.Next()
		require.True(t, ok)
		require.Equal(t, KindTimerDone, raw.Kind)
	}
}

func TestADamagedRunIsAnError(t *testing.T) {
	whole := Append(nil, &PutSetting{Name: "name", Value: "value"})
	for cut := 1; cut < len(whole); cut++ {
		r := NewReader(whole[:cut])
		_, ok := r.Next()
		require.False(t, ok)
		require.ErrorIs(t, r.Err(), ErrMalformed)
		_, ok = r.Next()
		require.False(t, ok, "an error stays")
	}
	r := NewReader([]byte{1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	_, ok := r.Next()
	require.False(t, ok)
	require.ErrorIs(t, r.Err(), ErrMalformed)
	for _, body := range [][]byte{{0x0a}, {0x0a, 5, 'a'}, {0xff}, {0x08, 0xff}, {0x0f}} {
		for _, c := range samples() {
			require.ErrorIs(t, blank(c).ParseBody(body), ErrMalformed)
		}
	}
}

func TestEqualLooksAtEveryField(t *testing.T) {
	for _, c := range samples() {
		switch c := c.(type) {
		case *PutTopic:
			everyField(t, reflect.ValueOf(&c.Topic), func(x, y any) bool { return x.(*Topic).Equal(y.(*Topic)) })
		case *PutGroup:
			everyField(t, reflect.ValueOf(&c.Group), func(x, y any) bool { return x.(*Group).Equal(y.(*Group)) })
		}
	}
}

// everyField changes one field after the other of a copy.
func everyField(t *testing.T, of reflect.Value, equal func(x, y any) bool) {
	t.Helper()
	same := reflect.New(of.Elem().Type())
	same.Elem().Set(of.Elem())
	require.True(t, equal(of.Interface(), same.Interface()))
	for i := range of.Elem().NumField() {
		other := reflect.New(of.Elem().Type())
		other.Elem().Set(of.Elem())
		switch f := other.Elem().Field(i); f.Kind() {
		case reflect.String:
			f.SetString(f.String() + "x")
		case reflect.Bool:
			f.SetBool(!f.Bool())
		case reflect.Map:
			f.Set(reflect.MakeMap(f.Type()))
			f.SetMapIndex(reflect.ValueOf("other"), reflect.Zero(f.Type().Elem()))
		case reflect.Slice:
			f.Set(reflect.ValueOf([]string{"other"}))
		case reflect.Uint64: // the ID is no part of the configuration
			f.SetUint(f.Uint() + 1)
			require.Equal(t, "ID", of.Elem().Type().Field(i).Name)
			require.True(t, equal(of.Interface(), other.Interface()))
			continue
		default:
			f.SetInt(f.Int() + 1)
		}
		require.False(t, equal(of.Interface(), other.Interface()), of.Elem().Type().Field(i).Name)
	}
}

// FuzzRun reads any bytes: what can be read can be written again, and is then read the same.
func FuzzRun(f *testing.F) {
	var run []byte
	for _, c := range samples() {
		run = Append(run, c)
		f.Add(Append(nil, c))
	}
	f.Add(run)
	f.Fuzz(func(t *testing.T, run []byte) {
		r := NewReader(run)
		for raw, ok := r.Next(); ok; raw, ok = r.Next() {
			for _, c := range samples() {
				if c.Kind() != raw.Kind {
					continue
				}
				first := blank(c)
				if first.ParseBody(raw.Body) != nil {
					continue
				}
				body := first.AppendBody(nil)
				second := blank(c)
				if err := second.ParseBody(body); err != nil {
					t.Fatalf("%T: what was read cannot be read again: %v", c, err)
				}
				if again := second.AppendBody(nil); !bytes.Equal(again, body) {
					t.Fatalf("%T: %x becomes %x", c, body, again)
				}
			}
		}
	})
}

func BenchmarkAppendCommit(b *testing.B) {
	c := &CommitOffsets{Group: "some-group", Topic: "some-topic", Items: []QueueAt{{3, 123456}}}
	var run []byte
	b.ReportAllocs()
	for b.Loop() {
		run = Append(run[:0], c)
	}
}
