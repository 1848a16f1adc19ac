package snapshot

import (
	"bufio"
	"context"
	"net"
	"time"

	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// Receive asks the other end of a stream for what a copy lacks, and stores it. start is that of the sender's log. progress is told how many bytes
// the copy has. The stream is closed if ctx ends.
func Receive(ctx context.Context, c net.Conn, to *shard.Copy, start int64, progress func(bytes int64)) error {
	return wire.Within(ctx, c, func() error {
		if err := wire.WriteJSON(c, to.Has); err != nil {
			return err
		}
		return to.Receive(bufio.NewReaderSize(&transfer{conn: c, read: usable(to.Has, start), progress: progress}, bufferBytes))
	})
}

// transfer is a connection that fails if it makes no progress for stallTime.
type transfer struct {
	conn     net.Conn
	read     int64
	progress func(read int64)
}

func (t *transfer) Read(b []byte) (int, error) {
	t.conn.SetDeadline(time.Now().Add(stallTime))
	t.progress(t.read)
	n, err := t.conn.Read(b)
	t.read += int64(n)
	return n, err
}
