package replication

import (
	"bytes"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/storage/raftlog"
	"github.com/metaqio/metaq/internal/transport/peertls"
)

// appending is a message with one frame.
func appending(t testing.TB, frame []byte) raftlog.Message {
	t.Helper()
	header, err := new(raftlog.Message).AppendHeader(nil)
	require.NoError(t, err)
	m, err := raftlog.ParseHeader(append(header, "\x08\x03\x10\x02\x18\x01\x3a\x00"...))
	require.NoError(t, err)
	m.Frames[0] = frame
	return m
}

func TestANodeThatReadsNothingCostsBoundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, m := NewOutbox(), appending(t, make([]byte, 1<<20))
		ours, theirs := net.Pipe()
		ended := make(chan error)
		go func() { ended <- write(t.Context(), ours, o, func() bool { return true }) }()
		for range 1000 {
			o.Put(m)
			synctest.Wait()
		}
		require.Len(t, o.messages, maxQueued>>20-1, "and one is being written")
		for range maxQueued >> 20 {
			_, err := new(decoder).read(theirs)
			require.NoError(t, err)
		}
		synctest.Wait()
		o.Put(appending(t, []byte("there is room again")))
		got, err := new(decoder).read(theirs)
		require.NoError(t, err)
		require.Equal(t, "there is room again", string(got.Frames[0]))

		o.Put(m)
		begun := time.Now()
		require.Error(t, <-ended)
		require.Equal(t, silenceTime, time.Since(begun), "a silent connection is given up")
	})
}

func FuzzMessage(f *testing.F) {
	var seed bytes.Buffer
	require.NoError(f, new(encoder).write(&seed, appending(f, []byte("frame"))))
	f.Add(seed.Bytes())
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := new(decoder).read(bytes.NewReader(b))
		if err != nil {
			return
		}
		var wire bytes.Buffer
		var frames [][]byte // writing releases them
		for _, f := range m.Frames {
			frames = append(frames, bytes.Clone(f))
		}
		require.NoError(t, new(encoder).write(&wire, m))
		again, err := new(decoder).read(&wire)
		require.NoError(t, err)
		require.Equal(t, m.String(), again.String())
		require.True(t, slices.EqualFunc(frames, again.Frames, bytes.Equal))
		require.Zero(t, wire.Len())
	})
}

func TestFramesOfAllSizesKeepTheirOrder(t *testing.T) {
	var e encoder
	var d decoder
	for count := range 12 {
		frame := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, []int{1, copyBytes, copyBytes + 1, 0}[i%4]) }
		var wire bytes.Buffer
		var batch []raftlog.Message
		for i := range 15 * count {
			batch = append(batch, appending(t, frame(i)))
		}
		require.NoError(t, e.write(&wire, batch...))
		for i := range batch {
			m, err := d.read(&wire)
			require.NoError(t, err)
			require.Equal(t, frame(i), m.Frames[0])
			m.Release()
		}
		require.Zero(t, wire.Len())
	}
}

func TestNewsOfACommitWaitsForEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, entries := NewOutbox(), appending(t, []byte("frame"))
		news, begun := entries, time.Now()
		news.Frames = nil
		o.Put(news)
		require.Nil(t, o.take())
		<-o.filled
		require.Equal(t, lingerTime, time.Since(begun))
		require.Len(t, o.take(), 1)
		o.Put(news)
		o.Put(entries)
		require.Equal(t, []raftlog.Message{entries}, o.take())
	})
}

func TestMessagesKeepTheirOrderWhoeverWritesThem(t *testing.T) {
	t.Run("plain", func(t *testing.T) { testOrderOfMessages(t, false) })
	t.Run("TLS", func(t *testing.T) { testOrderOfMessages(t, true) })
}

func testOrderOfMessages(t *testing.T, encrypted bool) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	ours, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	theirs, err := ln.Accept()
	require.NoError(t, err)
	require.NoError(t, ours.(*net.TCPConn).SetWriteBuffer(64<<10)) // so that it often takes a part
	if encrypted {
		ours, theirs = encryptPair(t, ours, theirs)
	}
	o, ended := NewOutbox(), make(chan error)
	go func() { ended <- write(t.Context(), ours, o, func() bool { return true }) }()
	frame := func(i int) []byte {
		return bytes.Repeat([]byte{byte(i)}, []int{1, copyBytes, 100, copyBytes + 1, 7}[i%5])
	}
	var d decoder
	for count := range 40 {
		for i := range count {
			o.Put(appending(t, frame(count+i)))
		}
		for i := range count {
			m, err := d.read(theirs)
			require.NoError(t, err)
			require.True(t, bytes.Equal(frame(count+i), m.Frames[0]))
		}
		_, err = theirs.Write([]byte{0})
		require.NoError(t, err)
	}
	require.NoError(t, theirs.Close())
	require.Error(t, <-ended)
	o.Put(appending(t, []byte("for the next connection")))
	require.Empty(t, o.endDirectWrites())
	require.Len(t, o.take(), 1)
}

func TestAFewBytesDoNotWakeAnIdleWriter(t *testing.T) {
	o, room := NewOutbox(), 100
	var wire bytes.Buffer
	o.allowDirectWrites(func(b []byte) int {
		n, _ := wire.Write(b[:min(len(b), room-wire.Len())])
		return n
	})
	frames := [][]byte{[]byte("whole"), make([]byte, room), []byte("behind a part")}
	for i, f := range frames {
		o.Put(appending(t, f))
		require.Len(t, o.filled, min(i, 1))
	}
	wire.Write(o.endDirectWrites())
	require.NoError(t, new(encoder).write(&wire, o.take()...))
	for _, f := range frames {
		m, err := new(decoder).read(&wire)
		require.NoError(t, err)
		require.Equal(t, f, m.Frames[0])
	}
}

// encryptPair runs TLS on both ends of a connection.
func encryptPair(t *testing.T, a, b net.Conn) (net.Conn, net.Conn) {
	id, accepted := peertls.NewIdentity("secret"), make(chan net.Conn)
	go func() {
		c, _ := id.Server(b) // the client fails too
		accepted <- c
	}()
	c, err := id.Client(a)
	require.NoError(t, err)
	return c, <-accepted
}
