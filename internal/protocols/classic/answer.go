package classic

import (
	"net/netip"
	"strconv"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// The most frequent answers are encoded by hand: they differ only in a few numbers, and there are millions of them a second.

// appendHostHex is the address part of an offset message id.
func appendHostHex(dst []byte, host netip.AddrPort) []byte {
	id := message.AppendOffsetID(nil, host, 0)
	return append(dst, id[:len(id)-16]...)
}

func itoa(v int64) string { return strconv.FormatInt(v, 10) }

const jsonTail = `,"serializeTypeCurrentRPC":"JSON","version":513}`

// appendJSONEnd closes extFields and the header of the JSON answer that begins at dst[at].
func appendJSONEnd(dst []byte, at int, opaque int32, remark string) []byte {
	dst = append(dst, `},"flag":1,"language":"JAVA","opaque":`...)
	dst = appendDecimal(dst, int64(opaque))
	if remark != "" {
		dst = append(dst, `,"remark":"`...)
		dst = append(dst, remark...)
		dst = append(dst, '"')
	}
	dst = append(dst, jsonTail...)
	protocol.EndHeader(dst, at, protocol.JSON)
	return dst
}

// beginJSON appends placeholders for the two length words of a frame.
func beginJSON(dst []byte) []byte { return append(dst, 0, 0, 0, 0, 0, 0, 0, 0) }

// beginBinary begins an answer with a binary header, up to its ext fields.
func beginBinary(dst []byte, code, opaque int32, remark string) []byte {
	return protocol.BeginBinary(dst, code, protocol.LanguageJava, protocol.ServerVersion, opaque, protocol.FlagResponse, remark)
}

// appendSent appends the answer of a send: where its messages are.
func (c *conn) appendSent(dst []byte, to broker.Reply, sent *sending.Sent) []byte {
	conf, key, at := c.w.d.b.Config(), sent.Key, len(dst)
	if encodingOf(to) == protocol.Binary {
		dst = beginBinary(dst, protocol.RespSuccess, to.ID, "")
		dst = protocol.AppendField(dst, "MSG_REGION", conf.Region)
		dst = protocol.AppendField(dst, "TRACE_ON", strconv.FormatBool(conf.TraceOn))
		dst = protocol.BeginField(dst, "msgId")
		dst = protocol.EndField(appendMessageIDs(dst, sent, c.hostHex), len(dst))
		dst = protocol.AppendIntField(dst, "queueId", int64(sent.Queue))
		dst = protocol.AppendIntField(dst, "queueOffset", int64(sent.Offset))
		if len(key) > 0 {
			dst = protocol.BeginField(dst, "transactionId")
			dst = protocol.EndField(append(dst, key...), len(dst))
		}
		if len(sent.Handle) > 0 {
			dst = protocol.AppendField(dst, "recallHandle", sent.Handle)
		}
		if to.Tag&tagOffsets != 0 {
			dst = protocol.BeginField(dst, protocol.FieldOffsets)
			dst = protocol.EndField(protocol.AppendNumbers(dst, sent.Offsets), len(dst))
		}
		if sent.Mergeable && to.Tag&tagOwnClient != 0 && conf.MaxMessageBytes >= protocol.MergeBytes {
			dst = protocol.AppendField(dst, protocol.FieldMerge, "true")
			dst = protocol.AppendIntField(dst, protocol.FieldMergeBytes, int64(c.w.d.mergeBytes(conf)))
		}
		dst = protocol.EndBinary(dst, at)
	} else {
		dst = append(beginJSON(dst), c.heads(to).sentHead(conf)...)
		dst = appendMessageIDs(dst, sent, c.hostHex)
		dst = append(dst, `","queueId":"`...)
		dst = appendDecimal(dst, int64(sent.Queue))
		dst = append(dst, `","queueOffset":"`...)
		dst = appendDecimal(dst, int64(sent.Offset))
		dst = append(dst, '"')
		if len(key) > 0 {
			dst = append(dst, `,"transactionId":`...)
			dst = protocol.AppendJSONString(dst, key)
		}
		if len(sent.Handle) > 0 {
			dst = append(append(append(dst, `,"recallHandle":"`...), sent.Handle...), '"')
		}
		dst = appendJSONEnd(dst, at, to.ID, "")
	}
	protocol.EndFrame(dst, at)
	return dst
}

// headerBuffers has reusable buffers for the headers of answers.
type headerBuffers struct {
	sent    []byte // see sentHead
	sentFor *broker.Config
	pop     popHead
}

// heads returns the header buffers for an answer. They are the worker's if the answer is encoded on the worker's goroutine.
func (c *conn) heads(to broker.Reply) *headerBuffers {
	if to.Detached {
		return &headerBuffers{}
	}
	return &c.w.heads
}

// sentHead is how the JSON answers of sends begin, up to the message id.
func (h *headerBuffers) sentHead(conf *broker.Config) []byte {
	if conf == h.sentFor {
		return h.sent
	}
	dst := append(h.sent[:0], `{"code":0,"extFields":{"MSG_REGION":`...)
	dst = protocol.AppendJSONString(dst, conf.Region)
	dst = append(dst, `,"TRACE_ON":"`...)
	dst = strconv.AppendBool(dst, conf.TraceOn)
	h.sent, h.sentFor = append(dst, `","msgId":"`...), conf
	return h.sent
}

// appendMessageIDs appends the offset ids of a request's messages, separated by commas.
func appendMessageIDs(dst []byte, sent *sending.Sent, hostHex []byte) []byte {
	if sent.Host.IsValid() {
		hostHex = appendHostHex(nil, sent.Host)
	}
	for i, at := range sent.Positions {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, hostHex...)
		dst = appendHex64(dst, uint64(at))
	}
	return dst
}

// statusTexts are the remarks of pulls, which clients show.
var statusTexts = [...]string{
	pulling.Found:               "FOUND",
	pulling.NoMatchedMessage:    "NO_MATCHED_MESSAGE",
	pulling.MessageWasRemoving:  "MESSAGE_WAS_REMOVING",
	pulling.OffsetOverflowOne:   "OFFSET_OVERFLOW_ONE",
	pulling.OffsetOverflowBadly: "OFFSET_OVERFLOW_BADLY",
	pulling.OffsetTooSmall:      "OFFSET_TOO_SMALL",
	pulling.NoMessageInQueue:    "NO_MESSAGE_IN_QUEUE",
	pulling.OffsetReset:         "OFFSET_RESET",
}

// pullCode is the response code of a pull that ended with a status, having asked for an offset.
func pullCode(st pulling.Status, asked message.QueueOffset) int32 {
	switch st {
	case pulling.Found:
		return protocol.RespSuccess
	case pulling.NoMatchedMessage, pulling.MessageWasRemoving:
		return protocol.RespPullRetryImmediately
	case pulling.OffsetOverflowOne:
		return protocol.RespPullNotFound
	case pulling.NoMessageInQueue:
		if asked == 0 {
			return protocol.RespPullNotFound
		}
	}
	return protocol.RespPullOffsetMoved
}

// appendPulled appends the header of a pull's answer; the records follow, then protocol.EndFrame.
func appendPulled(dst []byte, to broker.Reply, code int32, r *pulling.Result) []byte {
	at, opaque := len(dst), to.ID
	remark := statusTexts[r.Status]
	if encodingOf(to) == protocol.Binary {
		dst = beginBinary(dst, code, opaque, remark)
		dst = protocol.AppendIntField(dst, "groupSysFlag", int64(r.GroupSysFlag))
		dst = protocol.AppendIntField(dst, "maxOffset", int64(r.Max))
		dst = protocol.AppendIntField(dst, "minOffset", int64(r.Min))
		dst = protocol.AppendIntField(dst, "nextBeginOffset", int64(r.Next))
		dst = protocol.AppendIntField(dst, "suggestWhichBrokerId", 0)
		dst = protocol.AppendIntField(dst, "topicSysFlag", int64(r.TopicSysFlag))
		if r.Aborted > 0 {
			dst = protocol.AppendIntField(dst, protocol.FieldAborted, r.Aborted)
		}
		if to.Tag&tagOwnClient != 0 {
			dst = protocol.AppendField(dst, protocol.FieldMerge, "true")
		}
		dst = protocol.EndBinary(dst, at)
	} else {
		dst = append(beginJSON(dst), `{"code":`...)
		dst = appendDecimal(dst, int64(code))
		dst = append(dst, `,"extFields":{"groupSysFlag":"`...)
		dst = appendDecimal(dst, int64(r.GroupSysFlag))
		dst = append(dst, `","maxOffset":"`...)
		dst = appendDecimal(dst, int64(r.Max))
		dst = append(dst, `","minOffset":"`...)
		dst = appendDecimal(dst, int64(r.Min))
		dst = append(dst, `","nextBeginOffset":"`...)
		dst = appendDecimal(dst, int64(r.Next))
		dst = append(dst, `","suggestWhichBrokerId":"0","topicSysFlag":"`...)
		dst = appendDecimal(dst, int64(r.TopicSysFlag))
		if r.Aborted > 0 {
			dst = appendDecimal(append(dst, `","`+protocol.FieldAborted+`":"`...), r.Aborted)
		}
		dst = append(dst, '"')
		dst = appendJSONEnd(dst, at, opaque, remark)
	}
	protocol.EndFrame(dst, at)
	return dst
}

// appendOK appends the answer that something is done.
func appendOK(dst []byte, opaque int32, enc protocol.Encoding) []byte {
	at := len(dst)
	if enc == protocol.Binary {
		dst = protocol.EndBinary(beginBinary(dst, protocol.RespSuccess, opaque, ""), at)
	} else {
		dst = append(beginJSON(dst), `{"code":0,"flag":1,"language":"JAVA","opaque":`...)
		dst = append(appendDecimal(dst, int64(opaque)), jsonTail...)
		protocol.EndHeader(dst, at, protocol.JSON)
	}
	protocol.EndFrame(dst, at)
	return dst
}
