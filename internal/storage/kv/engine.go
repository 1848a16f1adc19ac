package kv

import (
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// opaque stores a value of Pebble without naming its type. If a field or a method of an exported type named one, the compiler would
// instantiate Pebble's generic code again in each of the hundred packages that reach a Store. That would be a third of the time of a build.
// For the same reason, the short methods that call Pebble are marked go:noinline.
type opaque = io.Closer

func pebbleDB(s *Store) *pebble.DB { return s.db.(*pebble.DB) }

func pebbleBatch(b *Batch) *pebble.Batch { return b.b.(*pebble.Batch) }

func pebbleReader(r Reader) pebble.Reader { return r.from.(pebble.Reader) }
