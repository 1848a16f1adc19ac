package message

// Bits of a record's sysFlag.
const (
	FlagCompressed          = 0x001 // set by the producer: the body is compressed, see the compression bits
	FlagMultiTags           = 0x002 // set by the broker: the topic's filter type is MULTI_TAG
	FlagTransactionPrepared = 0x004 // set by the producer of a half message
	FlagTransactionCommit   = 0x008 // a committed message; also the value of the header commitOrRollback that commits
	FlagTransactionRollback = 0x00C // a rollback; also the value of the header commitOrRollback that rolls back
	FlagBornHostV6          = 0x010 // set by the encoder only: the born host has 16 bytes
	FlagStoreHostV6         = 0x020 // set by the encoder only: the store host has 16 bytes
	FlagNeedUnwrap          = 0x040 // the body is a batch that the consumer expands
	FlagInnerBatch          = 0x080 // the record contains a whole batch of messages
	FlagCompressionLZ4      = 0x100 // the body is an LZ4 frame
	FlagCompressionZSTD     = 0x200 // the body is a zstd frame
	FlagCompressionZLIB     = 0x300 // the body is a zlib (RFC 1950) stream

	// FlagTransactionMask covers the two transaction bits.
	FlagTransactionMask = 0x00C
	// FlagCompressionMask covers the compression type. Type 0 with FlagCompressed also means zlib, because older producers set no type.
	FlagCompressionMask = 0x700
)
