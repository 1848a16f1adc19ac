package shard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/message"
)

// parsedFrame is the parsed records of a frame, as far as folding needs them. It depends only on the frame, so recovery can parse the next
// frames while this one is folded.
type parsedFrame struct {
	msgs    []parsedMsg
	records packed.Reader
	topics  [][]byte // of runs of messages
	hashes  []uint64 // of the messages' keys
	rest    []byte   // the commands behind the records
	err     error

	record Record // the last one that was parsed; its unique key is that of the newest
	topic  uint64 // what the hashes of its keys have in common
	tag    int32
	magic  uint32
	tail   []byte // see [message.TailAt]
	keyAt  int    // where its unique key is in the tail; 0 without one
}

// parsedMsg is a message of a frame.
type parsedMsg struct {
	offset  message.QueueOffset
	record  []byte // in the classic encoding
	at      int32  // where it is stored in the payload
	tag     int32
	queueID int32
	keys    int32 // how many of the hashes are its
	another bool  // its topic is not that of the message before
}

// look parses what folding needs from a frame. Any goroutine may call it.
func (s *Shard) look(f *commitlog.Frame) any {
	n, _ := s.looks.Get().(*parsedFrame)
	if n == nil {
		n = &parsedFrame{}
	}
	n.look(f, s.opts.Keys)
	return n
}

func (n *parsedFrame) look(f *commitlog.Frame, keys KeyIndex) {
	n.begin(f.Payload)
	if f.Kind == commitlog.KindMessages {
		n.records.Reset(f.Payload)
		n.addAll(f, int(f.Count), keys)
	}
}

// begin forgets the records that were looked at.
func (n *parsedFrame) begin(rest []byte) {
	clear(n.msgs)
	n.msgs, n.topics, n.hashes, n.rest, n.err, n.keyAt = n.msgs[:0], n.topics[:0], n.hashes[:0], rest, nil, 0
}

// addAll looks at so many records, or up to one that cannot be read.
func (n *parsedFrame) addAll(f *commitlog.Frame, count int, keys KeyIndex) {
	for i := 0; i < count && n.err == nil; i++ {
		n.err = n.add(keys)
	}
	if n.err != nil {
		n.err = fmt.Errorf("record at %d: %w", f.Position+message.Position(len(f.Payload)-len(n.rest))+commitlog.HeaderSize, n.err)
	}
}

// add looks at the next record.
func (n *parsedFrame) add(keys KeyIndex) error {
	at, another := n.records.Offset(), false
	b, err := n.records.Next()
	if err != nil {
		return err
	}
	if !n.again(b) {
		if another, err = n.parse(b, keys); err != nil {
			return err
		}
	}
	before := len(n.hashes)
	if keys != nil {
		n.hashes = keys.Hashes(n.hashes, n.topic, &n.record.Labels)
	}
	n.rest = n.records.Rest()
	n.msgs = append(n.msgs, parsedMsg{
		offset: message.QueueOffset(binary.BigEndian.Uint64(b[message.RecordQueueOffsetAt:])), tag: n.tag, record: b, at: int32(at),
		queueID: int32(binary.BigEndian.Uint32(b[message.RecordQueueIDAt:])), keys: int32(len(n.hashes) - before), another: another,
	})
	return nil
}

// parse reads a record.
func (n *parsedFrame) parse(b []byte, keys KeyIndex) (another bool, err error) {
	r := &n.record
	topic := r.Topic
	if _, err = r.ParseIndexed(b); err != nil {
		return false, err
	}
	r.find(r.Properties)
	n.tag, n.magic, n.tail, n.keyAt = message.TagHash(r.Tags), binary.BigEndian.Uint32(b[4:]), b[message.TailAt(b):], 0
	if r.uniqueAt > 0 {
		n.keyAt = len(n.tail) - len(r.Properties) + r.uniqueAt
	}
	if another = len(n.msgs) == 0 || !bytes.Equal(r.Topic, topic); another {
		n.topics = append(n.topics, r.Topic)
		if keys != nil {
			n.topic = keys.Topic(r.Topic)
		}
	}
	return another, nil
}

// again reports whether a record has the topic and the properties of the one that was parsed last, but for the unique key, which it takes:
// most do.
func (n *parsedFrame) again(b []byte) bool {
	at := message.TailAt(b)
	if n.keyAt == 0 || at < 0 || len(b)-at != len(n.tail) || binary.BigEndian.Uint32(b[4:]) != n.magic {
		return false
	}
	tail, begin, end := b[at:], n.keyAt, n.keyAt+len(n.record.UniqueKey)
	if string(tail[:begin]) != string(n.tail[:begin]) || string(tail[end:]) != string(n.tail[end:]) || bytes.IndexByte(tail[begin:end], 2) >= 0 {
		return false
	}
	n.record.UniqueKey = tail[begin:end]
	return true
}

// foldLog folds an entry from its frame: after a restart, or on a replica that does not lead.
func (s *Shard) foldLog(e raftlog.Entry) error {
	f := e.Frame
	if f == nil {
		frame, err := s.readFrame(e)
		if err != nil {
			return err
		}
		f = &frame
		f.Seen = s.look(f)
	}
	n := f.Seen.(*parsedFrame)
	defer s.looks.Put(n)
	if f.Packed {
		if err := s.raise(entry.FormatPacked); err != nil {
			return err
		}
	}
	s.state.Lock()
	defer s.state.Unlock()
	if err := s.foldParsed(f, n); err != nil {
		return err
	}
	commands := n.rest
	if n.err != nil {
		var err error
		if commands, err = s.foldBehind(f, n); err != nil {
			return err
		}
	}
	s.Stats.Messages.Add(int64(f.Count))
	at := At{Index: f.Index, Time: f.Time, Position: f.Position}
	cut, _, err := s.foldCommands(at, commands)
	if err != nil {
		return err
	}
	s.passOverCut(at, cut)
	s.folded(e)
	return nil
}

// foldLost folds the messages that were saved of an entry that the disk has damaged.
func (s *Shard) foldLost(e raftlog.Entry) error {
	f := e.Frame
	if f == nil {
		frame, err := s.log.FrameAt(e.Position)
		if err != nil {
			return err
		}
		f = &frame
	}
	s.state.Lock()
	defer s.state.Unlock()
	s.opts.Queues.Lost()
	for at, r := range f.Saved() { // each as if it had a frame of its own
		one := &commitlog.Frame{
			Header:  commitlog.Header{Kind: commitlog.KindMessages, Count: 1, Index: f.Index, Time: r.StoreTime, Position: at.From - commitlog.HeaderSize},
			Payload: message.AppendRecord(nil, r),
		}
		if err := s.foldParsed(one, s.look(one).(*parsedFrame)); err != nil {
			return err
		}
	}
	s.folded(e)
	return nil
}

// foldBehind folds the records of a frame behind one that cannot be read, and returns the commands. If that does not even say its size, there is no telling
// where the next one begins: the rest of the entry is lost.
func (s *Shard) foldBehind(f *commitlog.Frame, n *parsedFrame) (commands []byte, err error) {
	for left := int(f.Count); n.err != nil; {
		s.passOverRecord(f.Position+message.Position(len(f.Payload)-len(n.rest))+commitlog.HeaderSize, n.err)
		if len(n.records.Rest()) == len(n.rest) {
			return nil, nil
		}
		left -= len(n.msgs) + 1
		n.begin(n.records.Rest())
		n.addAll(f, left, s.opts.Keys)
		if err := s.foldParsed(f, n); err != nil {
			return nil, err
		}
	}
	return n.rest, nil
}

// readFrame reads an entry; the frame is valid until the next call.
func (s *Shard) readFrame(e raftlog.Entry) (commitlog.Frame, error) {
	frame, err := s.log.Read(s.tail.read[:0], e.Position, e.Size)
	if errors.Is(err, commitlog.ErrRepairing) {
		frame, err = s.awaitFrame(e)
	}
	if err != nil {
		return commitlog.Frame{}, err
	}
	s.tail.read = frame
	if cap(s.tail.read) > 1<<20 {
		s.tail.read = nil
	}
	return commitlog.ParseFrame(frame)
}

// foldParsed folds the records of a frame. REQUIRES: state held.
func (s *Shard) foldParsed(f *commitlog.Frame, n *parsedFrame) error {
	at := At{Index: f.Index, Time: f.Time}
	topics, hashes, bytes := n.topics, n.hashes, 0
	var topic []byte
	watched := false
	for i := range n.msgs {
		m := &n.msgs[i]
		if m.another {
			topic, topics = topics[0], topics[1:]
			watched = s.watches(topic)
		}
		at.Position, at.Size = f.Position+commitlog.HeaderSize+message.Position(m.at), int32(len(m.record))
		t := s.opts.Queues.Target(topic, m.queueID)
		counts := t != nil && t.Append(m.offset, at.Position, at.Size, m.tag, TimesOf(m.record))
		if !counts || watched {
			var err error
			if counts, err = s.foldRecord(at, m.record, counts, s.records); err != nil {
				return err
			}
		}
		if counts {
			for _, h := range hashes[:m.keys] {
				s.opts.Keys.Append(h, at)
			}
		}
		hashes, bytes = hashes[m.keys:], bytes+len(m.record)
	}
	s.Stats.Bytes.Add(int64(bytes))
	return nil
}

// watches reports whether a view wants the records of a topic.
func (s *Shard) watches(topic []byte) bool {
	for _, v := range s.records {
		if v.Watches(topic) {
			return true
		}
	}
	return false
}
