package bench

import (
	"bytes"
	"math"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// A commitTemplate is a prebuilt frame that commits a transaction. Each request patches its fields in place; numbers are zero-padded.
type commitTemplate struct {
	frame    []byte
	encoding protocol.Encoding
	opaqueAt int
	offsetAt int // of the half message in its queue
	logAt    int // in the log
	keys     [2]int
	signer   *frameSigner
}

const offsetDigits = 19

func newCommitTemplate(o *ProduceOptions, broker string) *commitTemplate {
	cmd := protocol.Command{
		Code: protocol.ReqEndTransaction, Language: protocol.LanguageGo, Version: protocol.ServerVersion, Opaque: math.MaxInt32, Encoding: o.Encoding,
	}
	key := bytes.Repeat([]byte{'K'}, keySize)
	h := protocol.EndTransactionRequest{
		Topic: []byte(o.Target.Topic), ProducerGroup: o.Group, CommitOrRollback: message.FlagTransactionCommit, Bname: []byte(broker),
		TranStateTableOffset: math.MaxInt64, CommitLogOffset: math.MaxInt64, MsgId: key, TransactionId: key,
	}
	h.Encode(&cmd.Ext)
	addCredentials(&cmd, &o.Target.Credentials)
	e := &commitTemplate{frame: cmd.Append(nil), encoding: o.Encoding, opaqueAt: binaryOpaqueAt}
	if o.Encoding == protocol.JSON {
		e.opaqueAt = indexAfter(e.frame, `"opaque":`)
	}
	value := func(name string, size int) int {
		if o.Encoding == protocol.JSON {
			return indexAfter(e.frame, `"`+name+`":"`)
		}
		return indexAfter(e.frame, name+"\x00\x00\x00"+string(rune(size)))
	}
	e.offsetAt, e.logAt = value("tranStateTableOffset", offsetDigits), value("commitLogOffset", offsetDigits)
	e.keys = [2]int{value("msgId", keySize), value("transactionId", keySize)}
	e.signer = newFrameSigner(&o.Target.Credentials, e.frame,
		span{e.offsetAt, offsetDigits}, span{e.logAt, offsetDigits}, span{e.keys[0], keySize}, span{e.keys[1], keySize})
	return e
}

// append appends the frame that commits the half message of a send response. It returns false if the response does not locate the message.
func (e *commitTemplate) append(dst []byte, opaque int32, r *protocol.SendMessageResponse) ([]byte, bool) {
	_, position, err := message.ParseOffsetID(string(r.MsgId))
	if err != nil || len(r.TransactionId) != keySize || r.QueueOffset < 0 {
		return dst, false
	}
	start := len(dst)
	dst = append(dst, e.frame...)
	f := dst[start:]
	putOpaque(f, e.opaqueAt, e.encoding, opaque)
	putDecimal(f[e.offsetAt:e.offsetAt+offsetDigits], uint64(r.QueueOffset))
	putDecimal(f[e.logAt:e.logAt+offsetDigits], uint64(position))
	for _, at := range e.keys {
		copy(f[at:], r.TransactionId)
	}
	e.signer.sign(f)
	return dst, true
}
