package admin

import (
	"bytes"
	"cmp"
	"errors"
	"strings"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/message"
)

var compressionNames = map[int32]string{0: "ZLIB", message.FlagCompressionZLIB: "ZLIB", message.FlagCompressionLZ4: "LZ4", message.FlagCompressionZSTD: "ZSTD"}

// decompressBody returns a record's decompressed body, and subtracts its size from *budget. If decompression fails or *budget is not
// positive, it returns the compressed body, and packed names the compression algorithm.
func decompressBody(r *message.Record, budget *int) (body []byte, packed string) {
	body = bytes.Clone(r.Body)
	if r.SysFlag&message.FlagCompressed == 0 {
		return body, ""
	}
	if *budget > 0 {
		plain, err := compress.Unpack(body, r.SysFlag)
		if err == nil {
			*budget -= len(plain)
			return plain, ""
		}
		if _, large := errors.AsType[*bounded.Error](err); large {
			*budget -= compress.MaxSize
		}
	}
	return body, cmp.Or(compressionNames[r.SysFlag&message.FlagCompressionMask], "unknown")
}

// splitOffsetIDs splits the comma-separated offset IDs in the response to a send.
func splitOffsetIDs(ids string) []string {
	if ids == "" {
		return nil
	}
	return strings.Split(ids, ",")
}
