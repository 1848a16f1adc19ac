package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"strconv"
	"sync"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

const (
	wireCommand = "serve-wire"
	wireLog     = 256 << 20
	wireBuffer  = 1 << 20 // also the limit of a frame
	recordFixed = 91      // bytes of RocketMQ's stored record, besides body, topic and properties
)

func startWire(_ context.Context, s *server) error {
	s.addrs = []string{loopback(freePort())}
	return s.launch(s.program, wireCommand, s.addrs[0], s.dir+"/log")
}

// A wire does the least that a broker must: it parses sends, writes records with a checksum to a file, and answers.
type wire struct {
	route []byte
	log   *os.File

	mu sync.Mutex
	at int64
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
		`"queueDatas":[{"brokerName":"wire","perm":6,"readQueueNums":%d,"writeQueueNums":%[2]d}]}`, addr, queues)}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			fmt.Fprintln(os.Stderr, w.serve(c))
		}()
	}
}

// serve writes once to the log and once to the connection for all requests that have arrived.
func (w *wire) serve(c net.Conn) error {
	in := bufio.NewReaderSize(c, wireBuffer)
	var decoder protocol.Decoder
	var records, answers []byte
	for {
		head, err := in.Peek(4)
		if err != nil {
			return err
		}
		frame, err := in.Peek(int(binary.BigEndian.Uint32(head)) + 4)
		if err != nil {
			return err
		}
		request, err := decoder.Decode(frame)
		if err != nil {
			return err
		}
		if records, err = appendRecords(records, request); err != nil {
			return err
		}
		answers = w.appendAnswer(answers, request)
		_, _ = in.Discard(len(frame)) // it is in the buffer
		if in.Buffered() > 0 && len(records) < wireBuffer/8 {
			continue
		}
		if err := w.store(records); err != nil {
			return err
		}
		if _, err := c.Write(answers); err != nil {
			return err
		}
		records, answers = records[:0], answers[:0]
	}
}

func (w *wire) store(records []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.at+int64(len(records)) > wireLog {
		w.at = 0
	}
	n, err := w.log.WriteAt(records, w.at)
	w.at += int64(n)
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
