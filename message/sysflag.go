package message

// Bits of [Record.SysFlag].
const (
	FlagCompressed          = 0x001 // set by the producer: the body is compressed; FlagCompressionMask selects the algorithm
	FlagMultiTags           = 0x002 // set by the broker: the topic's filter type is MULTI_TAG
	FlagTransactionPrepared = 0x004 // set by the producer: a transactional message that is not yet committed
	FlagTransactionCommit   = 0x008 // a committed transactional message; in a request to end a transaction, means commit
	FlagTransactionRollback = 0x00C // a rolled-back transaction; in a request to end a transaction, means roll back
	FlagBornHostV6          = 0x010 // set by the record encoder: the producer's address is IPv6
	FlagStoreHostV6         = 0x020 // set by the record encoder: the broker's address is IPv6
	FlagNeedUnwrap          = 0x040 // the body is a batch that the consumer expands
	FlagInnerBatch          = 0x080 // the record contains a whole batch of messages
	FlagCompressionLZ4      = 0x100 // the body is an LZ4 frame
	FlagCompressionZSTD     = 0x200 // the body is a zstd frame
	FlagCompressionZLIB     = 0x300 // the body is a zlib (RFC 1950) stream

	// FlagKafkaKey is MetaQ's own: a client of Kafka has sent the message, so its property KEYS is also its order key.
	FlagKafkaKey = 0x1000000

	// FlagTransactionMask selects the two bits that contain FlagTransactionPrepared, FlagTransactionCommit or FlagTransactionRollback.
	FlagTransactionMask = 0x00C
	// FlagCompressionMask selects the bits that name the compression algorithm. If they are 0 and FlagCompressed is set, the algorithm is
	// zlib, because older producers do not set these bits.
	FlagCompressionMask = 0x700
)
