package sending

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/message"
)

var clientA, clientB = netip.MustParseAddrPort("[fe80::1%eth0]:1"), netip.MustParseAddrPort("[::ffff:127.0.0.1]:2")

// logOf has an entry for each term, with a message of each client. Its queue offset is the entry's index.
func logOf(t *testing.T, terms ...uint64) (log *commitlog.Log, entries []message.Position) {
	log, err := commitlog.Open(commitlog.Options{FS: vfs.NewMem(), Dir: "log", SegmentBytes: 64 << 10, RingBytes: 64 << 10})
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	_, err = log.Recover(0, nil, func(*commitlog.Frame) error { return nil })
	require.NoError(t, err)
	for i, term := range terms {
		var payload []byte
		for _, host := range []netip.AddrPort{clientA, clientB} {
			at := log.Tail() + message.Position(commitlog.HeaderSize+len(payload))
			payload = message.AppendRecord(payload, &message.Record{Topic: []byte("T"), BornHost: host, Position: at, QueueOffset: message.QueueOffset(i + 1)})
		}
		frame, at, err := log.Reserve(len(payload))
		require.NoError(t, err)
		copy(frame[commitlog.HeaderSize:], payload)
		log.Seal(frame, commitlog.Header{Kind: commitlog.KindMessages, Count: 2, Term: term, Index: uint64(i + 1)})
		entries = append(entries, at)
	}
	require.NoError(t, log.Write())
	return log, entries
}

// offsets takes all that a search of logOf has found.
func offsets(e *Earlier) (all []int) {
	for r := (&Request{Topic: []byte("T")}); ; {
		records := e.take(r, e.members(r), false)
		if records == nil {
			return all
		}
		all = append(all, int(records[0].offset))
	}
}

func TestOneSearchServesAllWhoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, at := logOf(t, 1, 2, 2, 2, 3, 4)
		q := &inquiries{searching: make(chan struct{}, 1)}
		q.searching <- struct{}{}
		for in, want := range map[*inquiry][]int{
			newInquiry(4, clientA, Doubt{Term: 2}):                                                {2, 3, 4, 5},
			newInquiry(3, clientB, Doubt{From: at[2]}):                                            {3, 4},
			newInquiry(4, clientB, Doubt{After: at[3]}):                                           {4, 5},
			newInquiry(3, clientA, Doubt{Told: []message.Position{at[2] + commitlog.HeaderSize}}): {1, 2, 4},
			newInquiry(4, netip.AddrPort{}, Doubt{}):                                              nil,
		} {
			go func() {
				if found, err := q.ask(t.Context(), log, in); err != nil || !slices.Equal(want, offsets(found)) {
					t.Errorf("%+v has not found %v: %v", in.Doubt, want, err)
				}
			}()
		}
		synctest.Wait()
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := q.ask(gone, log, newInquiry(4, clientA, Doubt{}))
		require.ErrorIs(t, err, context.Canceled)
		q.serve(gone, log)
		require.Len(t, q.waiting, 5, "who gives up leaves the others waiting")
		q.serve(t.Context(), log)
		require.Empty(t, q.take())
	})
}

func TestOnlyItsOwnRecordIsTakenForASend(t *testing.T) {
	const props = "UNIQ_KEY\x01K\x02TAGS\x01a\x02" + message.PropertyPriority + "\x012\x02"
	for name, change := range map[string]func(*Request, *message.Record){
		"":          func(*Request, *message.Record) {},
		"topic":     func(r *Request, _ *message.Record) { r.Topic = []byte("%RETRY%T") },
		"body":      func(r *Request, _ *message.Record) { r.Body = nil },
		"flag":      func(r *Request, _ *message.Record) { r.Flag = 1 },
		"born time": func(r *Request, _ *message.Record) { r.BornTime++ },
		"key":       func(r *Request, _ *message.Record) { r.Properties = []byte(props + "UNIQ_KEY\x01L") },
		"property":  func(r *Request, _ *message.Record) { r.Properties = []byte(props + "X\x011") },
		"delay":     func(r *Request, _ *message.Record) { r.Properties = []byte(props + "DELAY\x011") },
		"priority":  func(r *Request, _ *message.Record) { r.Properties = []byte(props + message.PropertyPriority + "\x013") },
		"queue":     func(_ *Request, rec *message.Record) { rec.Properties = []byte("UNIQ_KEY\x01K\x02TAGS\x01a") },
		"retry":     func(_ *Request, rec *message.Record) { rec.ReconsumeTimes++ },
		"commit":    func(_ *Request, rec *message.Record) { rec.PreparedOffset = 1 },
		"delivery":  func(_ *Request, rec *message.Record) { rec.Properties = []byte(props + "REAL_TOPIC\x01T") },
		"part of a batch": func(r *Request, _ *message.Record) {
			r.Batch, r.Body = true, message.AppendBatchMember(message.AppendBatchMember(nil, 0, r.Body, r.Properties), 0, nil, nil)
		},
		"malformed batch": func(r *Request, _ *message.Record) {
			r.Batch, r.Body = true, append(message.AppendBatchMember(nil, 0, r.Body, r.Properties), 0)
		},
	} {
		r := &Request{Topic: []byte("T"), BornTime: 7, Body: []byte("x"), Properties: []byte(props)}
		rec := &message.Record{Topic: r.Topic, QueueID: 2, BornTime: 7, Body: r.Body, Properties: r.Properties}
		change(r, rec)
		e := newEarlier()
		e.add(rec, 100)
		require.Equal(t, name == "", e.take(r, e.members(r), false) != nil, name)
		require.Nil(t, e.take(r, e.members(r), false), name)
	}
}
