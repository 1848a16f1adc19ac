package bench

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// In JSON an opaque is written in ten digits, so that all frames of a template are of one length.
const (
	opaqueBase   = 1_000_000_000
	opaqueDigits = 10
	bornDigits   = 13 // milliseconds since 1970, until the year 2286
	keySize      = 32 // a unique key: letters that are the template's own, and a counter
	keyDigits    = 12 // the counter, in hex
)

// sending has the numbers that differ between the messages of a template.
type sending struct {
	opaque  int32
	born    int64 // ms since 1970
	queue   int
	trailer trailer // of the first message; those behind it in a batch have the next sequences
}

// A template is a prebuilt send frame. Each message copies the frame and patches a few digits, the "holes".
type template struct {
	frame     []byte
	encoding  protocol.Encoding
	opaqueAt  int
	bornAt    int
	queueAt   int
	queueSize int // digits; a queue's number has zeros in front
	keyAt     int // the counter of the header's unique key
	members   []templateMember
	fillerCRC uint32
	key       uint64 // the last counter used
	signer    *frameSigner
}

// templateMember is a message in the frame. Of a message that is sent alone keyAt is 0: its key is the header's.
type templateMember struct {
	keyAt, bodyAt, bodyEnd int
}

// templateOptions describe a template.
type templateOptions struct {
	group, topic, broker string
	encoding             protocol.Encoding
	queues               int // numbers are below that
	size                 int // bytes of a body
	batch                int // messages in a frame; 1: no batch
	delay                time.Duration
	due                  time.Time // of all messages, in place of delay; zero: none
	half                 bool      // of a transaction
	credentials          protocol.Credentials
}

func newTemplate(o templateOptions) (*template, error) {
	prefix := make([]byte, (keySize-keyDigits)/2)
	rand.Read(prefix) // never fails
	keyPrefix := strings.ToUpper(hex.EncodeToString(prefix))
	props := sendProperties(keyPrefix, &o)
	fill, crc := filler(o.size)
	body := append(fill, make([]byte, trailerSize)...)
	t := &template{encoding: o.encoding, fillerCRC: crc, queueSize: len(fmt.Sprint(max(0, o.queues-1)))}

	cmd := &protocol.Command{
		Code: protocol.ReqSendMessageV2, Language: protocol.LanguageGo, Version: protocol.ServerVersion,
		Opaque: math.MaxInt32, Encoding: o.encoding, Body: body,
	}
	if o.batch > 1 {
		cmd.Code = protocol.ReqSendBatchMessage
		cmd.Body = nil
		for range o.batch {
			cmd.Body = message.AppendBatchMember(cmd.Body, 0, body, props)
		}
	}
	if len(cmd.Body) > maxFrame {
		return nil, fmt.Errorf("a batch of %d messages of %d bytes has %d bytes; a frame takes %d", o.batch, o.size, len(cmd.Body), maxFrame)
	}
	header := protocol.SendMessageRequest{
		ProducerGroup: []byte(o.group), Topic: []byte(o.topic), DefaultTopic: []byte(message.TopicAutoCreate), DefaultTopicQueueNums: 4,
		BornTimestamp: int64(math.Pow10(bornDigits - 1)), Properties: &protocol.Field{Value: props}, Bname: []byte(o.broker),
	}
	if o.half {
		header.SysFlag = message.FlagTransactionPrepared
	}
	header.EncodeShort(&cmd.Ext)
	cmd.Ext.Set("e", strings.Repeat("0", t.queueSize))
	cmd.Ext.Set("j", "0")
	cmd.Ext.SetBool("k", false)
	cmd.Ext.SetBool("m", o.batch > 1)
	addCredentials(cmd, &o.credentials)
	t.frame = cmd.Append(nil)
	t.findHoles(keyPrefix, len(cmd.Body))
	t.signer = newFrameSigner(&o.credentials, t.frame, span{t.bornAt, bornDigits}, span{t.queueAt, t.queueSize}, span{t.keyAt, keyDigits})
	t.findMembers(o, keyPrefix, len(cmd.Body), len(props))
	return t, nil
}

// maxFrame is the default frame limit of servers, minus headroom for a header.
const maxFrame = 16<<20 - 4096

// sendProperties are those of every message, as the official clients set them.
func sendProperties(keyPrefix string, o *templateOptions) []byte {
	props := message.AppendProperty(nil, message.PropertyUniqueKey, keyPrefix+strings.Repeat("0", keyDigits))
	props = message.AppendProperty(props, message.PropertyWait, "true")
	if !o.due.IsZero() {
		props = message.AppendProperty(props, message.PropertyTimerDeliverMs, strconv.FormatInt(o.due.UnixMilli(), 10))
	} else if o.delay > 0 {
		props = message.AppendProperty(props, message.PropertyTimerDelayMs, strconv.FormatInt(o.delay.Milliseconds(), 10))
	}
	if o.half {
		props = message.AppendProperty(props, message.PropertyHalf, "true")
		props = message.AppendProperty(props, message.PropertyProducerGroup, o.group)
	}
	return props
}

// findHoles looks for the values that newTemplate has set. Names of topics and groups cannot contain what is looked for.
func (t *template) findHoles(keyPrefix string, body int) {
	header := t.frame[:len(t.frame)-body]
	after := func(json, binary string) int {
		if t.encoding == protocol.Binary {
			return indexAfter(header, binary)
		}
		return indexAfter(header, json)
	}
	t.bornAt = after(`"g":"`, "\x00\x01g\x00\x00\x00\x0d")
	t.queueAt = after(`"e":"`, "\x00\x01e\x00\x00\x00"+string(rune(t.queueSize)))
	t.keyAt = after(keyPrefix, keyPrefix)
	t.opaqueAt = binaryOpaqueAt
	if t.encoding == protocol.JSON {
		t.opaqueAt = after(`"opaque":`, "")
	}
}

// indexAfter returns the index just after a text that occurs once in a header.
func indexAfter(header []byte, what string) int {
	at := bytes.Index(header, []byte(what))
	if at < 0 {
		panic("bench: no " + what + " in the header of a frame")
	}
	return at + len(what)
}

// putOpaque fills the hole of an opaque.
func putOpaque(frame []byte, at int, encoding protocol.Encoding, opaque int32) {
	if encoding == protocol.JSON {
		putDecimal(frame[at:at+opaqueDigits], uint64(opaque))
		return
	}
	binary.BigEndian.PutUint32(frame[at:], uint32(opaque))
}

// binaryOpaqueAt is where the opaque is in a frame with a binary header: behind both words, code, language and version.
const binaryOpaqueAt = 8 + 2 + 1 + 2

func (t *template) findMembers(o templateOptions, keyPrefix string, body, props int) {
	at := len(t.frame) - body
	if o.batch <= 1 {
		t.members = []templateMember{{bodyAt: at, bodyEnd: len(t.frame)}}
		return
	}
	size := body / o.batch
	key := bytes.Index(t.frame[at:], []byte(keyPrefix)) + len(keyPrefix)
	for i := range o.batch {
		start := at + i*size
		end := start + size - props - 2 // the length of the properties has two bytes
		t.members = append(t.members, templateMember{keyAt: start + key, bodyAt: end - o.size, bodyEnd: end})
	}
}

// append appends the frame of s.
func (t *template) append(dst []byte, s *sending) []byte {
	start := len(dst)
	dst = append(dst, t.frame...)
	f := dst[start:]
	putOpaque(f, t.opaqueAt, t.encoding, s.opaque)
	putDecimal(f[t.bornAt:t.bornAt+bornDigits], uint64(s.born))
	putDecimal(f[t.queueAt:t.queueAt+t.queueSize], uint64(s.queue))
	t.key++
	putHex(f[t.keyAt:t.keyAt+keyDigits], t.key)
	m := s.trailer
	for i := range t.members {
		if i > 0 {
			m.sequence++
		}
		at := &t.members[i]
		m.put(f[at.bodyAt:at.bodyEnd], t.fillerCRC)
		if at.keyAt > 0 {
			t.key++
			putHex(f[at.keyAt:at.keyAt+keyDigits], t.key)
		}
	}
	t.signer.sign(f)
	return dst
}

const digits = "00010203040506070809101112131415161718192021222324252627282930313233343536373839404142434445464748495051525354555657585960616263646566676869707172737475767778798081828384858687888990919293949596979899"

// putDecimal fills b with v in decimal, with zeros in front.
func putDecimal(b []byte, v uint64) {
	i := len(b)
	for i >= 2 {
		q := v / 100
		d := 2 * (v - 100*q)
		b[i-1], b[i-2] = digits[d+1], digits[d]
		v = q
		i -= 2
	}
	if i == 1 {
		b[0] = '0' + byte(v%10)
	}
}

const upperHex = "0123456789ABCDEF"

// putHex fills b with v in hex, with zeros in front.
func putHex(b []byte, v uint64) {
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = upperHex[v&15]
		v >>= 4
	}
}
