package wire

import "fmt"

// MethodID has a method's class in its upper half, and its number within the class in its lower half, as on the wire.
type MethodID uint32

// The classes of methods.
const (
	ClassConnection = 10
	ClassChannel    = 20
	ClassAccess     = 30
	ClassExchange   = 40
	ClassQueue      = 50
	ClassBasic      = 60
	ClassConfirm    = 85
	ClassTx         = 90
)

// The IDs of methods.
const (
	IDConnectionStart          MethodID = ClassConnection<<16 | 10
	IDConnectionStartOK        MethodID = ClassConnection<<16 | 11
	IDConnectionSecure         MethodID = ClassConnection<<16 | 20
	IDConnectionSecureOK       MethodID = ClassConnection<<16 | 21
	IDConnectionTune           MethodID = ClassConnection<<16 | 30
	IDConnectionTuneOK         MethodID = ClassConnection<<16 | 31
	IDConnectionOpen           MethodID = ClassConnection<<16 | 40
	IDConnectionOpenOK         MethodID = ClassConnection<<16 | 41
	IDConnectionClose          MethodID = ClassConnection<<16 | 50
	IDConnectionCloseOK        MethodID = ClassConnection<<16 | 51
	IDConnectionBlocked        MethodID = ClassConnection<<16 | 60
	IDConnectionUnblocked      MethodID = ClassConnection<<16 | 61
	IDConnectionUpdateSecret   MethodID = ClassConnection<<16 | 70
	IDConnectionUpdateSecretOK MethodID = ClassConnection<<16 | 71

	IDChannelOpen    MethodID = ClassChannel<<16 | 10
	IDChannelOpenOK  MethodID = ClassChannel<<16 | 11
	IDChannelFlow    MethodID = ClassChannel<<16 | 20
	IDChannelFlowOK  MethodID = ClassChannel<<16 | 21
	IDChannelClose   MethodID = ClassChannel<<16 | 40
	IDChannelCloseOK MethodID = ClassChannel<<16 | 41

	IDAccessRequest   MethodID = ClassAccess<<16 | 10
	IDAccessRequestOK MethodID = ClassAccess<<16 | 11

	IDExchangeDeclare   MethodID = ClassExchange<<16 | 10
	IDExchangeDeclareOK MethodID = ClassExchange<<16 | 11
	IDExchangeDelete    MethodID = ClassExchange<<16 | 20
	IDExchangeDeleteOK  MethodID = ClassExchange<<16 | 21
	IDExchangeBind      MethodID = ClassExchange<<16 | 30
	IDExchangeBindOK    MethodID = ClassExchange<<16 | 31
	IDExchangeUnbind    MethodID = ClassExchange<<16 | 40
	IDExchangeUnbindOK  MethodID = ClassExchange<<16 | 51 // not 41

	IDQueueDeclare   MethodID = ClassQueue<<16 | 10
	IDQueueDeclareOK MethodID = ClassQueue<<16 | 11
	IDQueueBind      MethodID = ClassQueue<<16 | 20
	IDQueueBindOK    MethodID = ClassQueue<<16 | 21
	IDQueuePurge     MethodID = ClassQueue<<16 | 30
	IDQueuePurgeOK   MethodID = ClassQueue<<16 | 31
	IDQueueDelete    MethodID = ClassQueue<<16 | 40
	IDQueueDeleteOK  MethodID = ClassQueue<<16 | 41
	IDQueueUnbind    MethodID = ClassQueue<<16 | 50
	IDQueueUnbindOK  MethodID = ClassQueue<<16 | 51

	IDBasicQos          MethodID = ClassBasic<<16 | 10
	IDBasicQosOK        MethodID = ClassBasic<<16 | 11
	IDBasicConsume      MethodID = ClassBasic<<16 | 20
	IDBasicConsumeOK    MethodID = ClassBasic<<16 | 21
	IDBasicCancel       MethodID = ClassBasic<<16 | 30
	IDBasicCancelOK     MethodID = ClassBasic<<16 | 31
	IDBasicPublish      MethodID = ClassBasic<<16 | 40
	IDBasicReturn       MethodID = ClassBasic<<16 | 50
	IDBasicDeliver      MethodID = ClassBasic<<16 | 60
	IDBasicGet          MethodID = ClassBasic<<16 | 70
	IDBasicGetOK        MethodID = ClassBasic<<16 | 71
	IDBasicGetEmpty     MethodID = ClassBasic<<16 | 72
	IDBasicAck          MethodID = ClassBasic<<16 | 80
	IDBasicReject       MethodID = ClassBasic<<16 | 90
	IDBasicRecoverAsync MethodID = ClassBasic<<16 | 100
	IDBasicRecover      MethodID = ClassBasic<<16 | 110
	IDBasicRecoverOK    MethodID = ClassBasic<<16 | 111
	IDBasicNack         MethodID = ClassBasic<<16 | 120

	IDConfirmSelect   MethodID = ClassConfirm<<16 | 10
	IDConfirmSelectOK MethodID = ClassConfirm<<16 | 11

	IDTxSelect     MethodID = ClassTx<<16 | 10
	IDTxSelectOK   MethodID = ClassTx<<16 | 11
	IDTxCommit     MethodID = ClassTx<<16 | 20
	IDTxCommitOK   MethodID = ClassTx<<16 | 21
	IDTxRollback   MethodID = ClassTx<<16 | 30
	IDTxRollbackOK MethodID = ClassTx<<16 | 31
)

var methods = map[MethodID]struct {
	name   string
	create func() Method
}{
	IDConnectionStart:          {"connection.start", create[ConnectionStart]},
	IDConnectionStartOK:        {"connection.start-ok", create[ConnectionStartOK]},
	IDConnectionSecure:         {"connection.secure", create[ConnectionSecure]},
	IDConnectionSecureOK:       {"connection.secure-ok", create[ConnectionSecureOK]},
	IDConnectionTune:           {"connection.tune", create[ConnectionTune]},
	IDConnectionTuneOK:         {"connection.tune-ok", create[ConnectionTuneOK]},
	IDConnectionOpen:           {"connection.open", create[ConnectionOpen]},
	IDConnectionOpenOK:         {"connection.open-ok", create[ConnectionOpenOK]},
	IDConnectionClose:          {"connection.close", create[ConnectionClose]},
	IDConnectionCloseOK:        {"connection.close-ok", create[ConnectionCloseOK]},
	IDConnectionBlocked:        {"connection.blocked", create[ConnectionBlocked]},
	IDConnectionUnblocked:      {"connection.unblocked", create[ConnectionUnblocked]},
	IDConnectionUpdateSecret:   {"connection.update-secret", create[ConnectionUpdateSecret]},
	IDConnectionUpdateSecretOK: {"connection.update-secret-ok", create[ConnectionUpdateSecretOK]},
	IDChannelOpen:              {"channel.open", create[ChannelOpen]},
	IDChannelOpenOK:            {"channel.open-ok", create[ChannelOpenOK]},
	IDChannelFlow:              {"channel.flow", create[ChannelFlow]},
	IDChannelFlowOK:            {"channel.flow-ok", create[ChannelFlowOK]},
	IDChannelClose:             {"channel.close", create[ChannelClose]},
	IDChannelCloseOK:           {"channel.close-ok", create[ChannelCloseOK]},
	IDAccessRequest:            {"access.request", create[AccessRequest]},
	IDAccessRequestOK:          {"access.request-ok", create[AccessRequestOK]},
	IDExchangeDeclare:          {"exchange.declare", create[ExchangeDeclare]},
	IDExchangeDeclareOK:        {"exchange.declare-ok", create[ExchangeDeclareOK]},
	IDExchangeDelete:           {"exchange.delete", create[ExchangeDelete]},
	IDExchangeDeleteOK:         {"exchange.delete-ok", create[ExchangeDeleteOK]},
	IDExchangeBind:             {"exchange.bind", create[ExchangeBind]},
	IDExchangeBindOK:           {"exchange.bind-ok", create[ExchangeBindOK]},
	IDExchangeUnbind:           {"exchange.unbind", create[ExchangeUnbind]},
	IDExchangeUnbindOK:         {"exchange.unbind-ok", create[ExchangeUnbindOK]},
	IDQueueDeclare:             {"queue.declare", create[QueueDeclare]},
	IDQueueDeclareOK:           {"queue.declare-ok", create[QueueDeclareOK]},
	IDQueueBind:                {"queue.bind", create[QueueBind]},
	IDQueueBindOK:              {"queue.bind-ok", create[QueueBindOK]},
	IDQueuePurge:               {"queue.purge", create[QueuePurge]},
	IDQueuePurgeOK:             {"queue.purge-ok", create[QueuePurgeOK]},
	IDQueueDelete:              {"queue.delete", create[QueueDelete]},
	IDQueueDeleteOK:            {"queue.delete-ok", create[QueueDeleteOK]},
	IDQueueUnbind:              {"queue.unbind", create[QueueUnbind]},
	IDQueueUnbindOK:            {"queue.unbind-ok", create[QueueUnbindOK]},
	IDBasicQos:                 {"basic.qos", create[BasicQos]},
	IDBasicQosOK:               {"basic.qos-ok", create[BasicQosOK]},
	IDBasicConsume:             {"basic.consume", create[BasicConsume]},
	IDBasicConsumeOK:           {"basic.consume-ok", create[BasicConsumeOK]},
	IDBasicCancel:              {"basic.cancel", create[BasicCancel]},
	IDBasicCancelOK:            {"basic.cancel-ok", create[BasicCancelOK]},
	IDBasicPublish:             {"basic.publish", create[BasicPublish]},
	IDBasicReturn:              {"basic.return", create[BasicReturn]},
	IDBasicDeliver:             {"basic.deliver", create[BasicDeliver]},
	IDBasicGet:                 {"basic.get", create[BasicGet]},
	IDBasicGetOK:               {"basic.get-ok", create[BasicGetOK]},
	IDBasicGetEmpty:            {"basic.get-empty", create[BasicGetEmpty]},
	IDBasicAck:                 {"basic.ack", create[BasicAck]},
	IDBasicReject:              {"basic.reject", create[BasicReject]},
	IDBasicRecoverAsync:        {"basic.recover-async", create[BasicRecoverAsync]},
	IDBasicRecover:             {"basic.recover", create[BasicRecover]},
	IDBasicRecoverOK:           {"basic.recover-ok", create[BasicRecoverOK]},
	IDBasicNack:                {"basic.nack", create[BasicNack]},
	IDConfirmSelect:            {"confirm.select", create[ConfirmSelect]},
	IDConfirmSelectOK:          {"confirm.select-ok", create[ConfirmSelectOK]},
	IDTxSelect:                 {"tx.select", create[TxSelect]},
	IDTxSelectOK:               {"tx.select-ok", create[TxSelectOK]},
	IDTxCommit:                 {"tx.commit", create[TxCommit]},
	IDTxCommitOK:               {"tx.commit-ok", create[TxCommitOK]},
	IDTxRollback:               {"tx.rollback", create[TxRollback]},
	IDTxRollbackOK:             {"tx.rollback-ok", create[TxRollbackOK]},
}

func create[T any, P interface {
	*T
	Method
}]() Method {
	return P(new(T))
}

// Class returns the class, such as [ClassBasic].
func (id MethodID) Class() uint16 { return uint16(id >> 16) }

// Number returns the number of the method within its class.
func (id MethodID) Number() uint16 { return uint16(id) }

// HasContent reports whether a content header and a body follow the method.
func (id MethodID) HasContent() bool {
	return id == IDBasicPublish || id == IDBasicDeliver || id == IDBasicGetOK || id == IDBasicReturn
}

// String returns the name in the specification, such as "queue.declare-ok".
func (id MethodID) String() string {
	if known, ok := methods[id]; ok {
		return known.name
	}
	return fmt.Sprintf("method %d of class %d", id.Number(), id.Class())
}
