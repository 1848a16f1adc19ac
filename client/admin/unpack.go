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

var compressions = map[int32]string{0: "ZLIB", message.FlagCompressionZLIB: "ZLIB", message.FlagCompressionLZ4: "LZ4", message.FlagCompressionZSTD: "ZSTD"}

// unpack gives the body of a record as its producer knew it. One that cannot be unpacked is left as it is, and its compression named. So are all
// once *room, the bytes that may still be unpacked, is used up.
func unpack(r *message.Record, room *int) (body []byte, packed string) {
	body = bytes.Clone(r.Body)
	if r.SysFlag&message.FlagCompressed == 0 {
		return body, ""
	}
	if *room > 0 {
		plain, err := compress.Unpack(body, r.SysFlag)
		if err == nil {
			*room -= len(plain)
			return plain, ""
		}
		if _, large := errors.AsType[*bounded.Error](err); large {
			*room -= compress.MaxSize
		}
	}
	return body, cmp.Or(compressions[r.SysFlag&message.FlagCompressionMask], "unknown")
}

// splitIDs splits the ids of a batch.
func splitIDs(ids string) []string {
	if ids == "" {
		return nil
	}
	return strings.Split(ids, ",")
}
