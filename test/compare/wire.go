package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

const (
	wireCommand = "serve-wire"
	wireLog     = 256 << 20
	wireBuffer  = 256 << 10 // also the limit of a frame
	recordFixed = 91        // bytes of RocketMQ's stored record, besides body, topic and properties
)

func startWire(_ context.Context, s *server) error {
	s.addrs = []string{loopback(freePort())}
	return s.launch(s.program, wireCommand, s.addrs[0], s.dir+"/log")
}

// A wire does the least that a broker must: it parses sends, writes records with a checksum to a file, and answers.
type wire struct {
	route   []byte
	records []byte // not yet in the log
	log     *os.File
	at      int64
}

type wireConn struct {
	fd      int
	decoder protocol.Decoder
	in, out []byte
}

// serveWire runs until it is killed.
func serveWire(addr, file string) error {
	log, err := os.Create(file)
	if err != nil {
		return err
	}
	// The log is a ring of pages that exist already, so that no write waits for memory.
	zeros := make([]byte, wireBuffer)
	for range wireLog / wireBuffer {
		if _, err := log.Write(zeros); err != nil {
			return err
		}
	}
	if err := log.Sync(); err != nil {
		return err
	}
	w := &wire{log: log, route: fmt.Appendf(nil, `{"brokerDatas":[{"brokerAddrs":{"0":%q},"brokerName":"wire"}],`+
		`"queueDatas":[{"brokerName":"wire","perm":6,"readQueueNums":%d,"writeQueueNums":%[2]d}]}`, addr, defaultQueues)}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	listener, err := l.(*net.TCPListener).File()
	if err != nil {
		return err
	}
	defer listener.Close()
	return w.loop(int(listener.Fd()))
}

// loop serves all connections on one thread: it reads those that are ready, writes to the log once, and answers.
func (w *wire) loop(listener int) error {
	runtime.LockOSThread()
	poll, err := unix.EpollCreate1(0)
	watch := func(fd int) error {
		return unix.EpollCtl(poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
	}
	if err := errors.Join(err, watch(listener)); err != nil {
		return err
	}
	conns, events := map[int]*wireConn{}, make([]unix.EpollEvent, 256)
	var ready []*wireConn
	for {
		n, err := unix.EpollWait(poll, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		ready = ready[:0]
		for _, event := range events[:max(n, 0)] {
			switch fd := int(event.Fd); {
			case fd == listener:
				if fd, _, err = unix.Accept(listener); err != nil {
					return err
				}
				conns[fd] = &wireConn{fd: fd, in: make([]byte, 0, wireBuffer)}
				if err := errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), watch(fd)); err != nil {
					return err
				}
			case w.read(conns[fd]) == nil:
				ready = append(ready, conns[fd])
			default:
				delete(conns, fd)
				unix.Close(fd)
			}
		}
		if err := w.store(); err != nil {
			return err
		}
		for _, c := range ready {
			c.answer()
		}
	}
}

// read turns all whole requests into records and answers.
func (w *wire) read(c *wireConn) error {
	n, err := unix.Read(c.fd, c.in[len(c.in):cap(c.in)])
	if n <= 0 {
		return errors.Join(io.EOF, err)
	}
	for rest := c.in[:len(c.in)+n]; ; {
		size, err := protocol.FrameSize(rest, wireBuffer)
		if err != nil {
			return err
		}
		if size == 0 || size > len(rest) {
			c.in = append(c.in[:0], rest...)
			return nil
		}
		request, err := c.decoder.Decode(rest[:size])
		if err != nil {
			return err
		}
		if w.records, err = appendRecords(w.records, request); err != nil {
			return err
		}
		c.out, rest = w.appendAnswer(c.out, request), rest[size:]
	}
}

func (c *wireConn) answer() {
	for rest := c.out; len(rest) > 0; {
		n, err := unix.Write(c.fd, rest)
		if err != nil && !errors.Is(err, unix.EINTR) {
			break // the next read fails too
		}
		rest = rest[max(n, 0):]
	}
	c.out = c.out[:0]
}

func (w *wire) store() error {
	if w.at+int64(len(w.records)) > wireLog {
		w.at = 0
	}
	n, err := w.log.WriteAt(w.records, w.at)
	w.at, w.records = w.at+int64(n), w.records[:0]
	return err
}

func appendRecords(dst []byte, request *protocol.Command) ([]byte, error) {
	topic, _ := request.Ext.Get("b")
	add := func(body, properties []byte) {
		dst = binary.BigEndian.AppendUint32(dst, crc32.ChecksumIEEE(body))
		dst = append(dst, make([]byte, recordFixed-4)...)
		dst = append(append(append(dst, body...), topic...), properties...)
	}
	switch request.Code {
	case protocol.ReqSendMessageV2:
		properties, _ := request.Ext.Get("i")
		add(request.Body, properties)
	case protocol.ReqSendBatchMessage:
		// A member has its size, three other words, the body's size, the body, two bytes of size, and the properties.
		for rest := request.Body; len(rest) >= 22; {
			size, body := int(binary.BigEndian.Uint32(rest)), int(binary.BigEndian.Uint32(rest[16:]))
			if size > len(rest) || 22+body > size {
				return nil, errors.New("malformed batch")
			}
			add(rest[20:20+body], rest[22+body:size])
			rest = rest[size:]
		}
	}
	return dst, nil
}

func (w *wire) appendAnswer(dst []byte, request *protocol.Command) []byte {
	queue, _ := request.Ext.Get("e")
	at := len(dst)
	dst = append(dst, "\x00\x00\x00\x00\x00\x00\x00\x00"+`{"code":0,"extFields":{"msgId":"7F00000100002A9F0000000000000000","queueId":"`...)
	dst = append(append(dst, queue...), `","queueOffset":"0"},"flag":1,"language":"GO","opaque":`...)
	dst = append(strconv.AppendInt(dst, int64(request.Opaque), 10), `,"version":513}`...)
	protocol.EndHeader(dst, at, protocol.JSON)
	if request.Code == protocol.ReqGetRouteinfoByTopic {
		dst = append(dst, w.route...)
	}
	protocol.EndFrame(dst, at)
	return dst
}
