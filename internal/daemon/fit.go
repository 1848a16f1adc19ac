package daemon

import (
	"fmt"
	"math/bits"

	"github.com/metaqio/metaq/internal/base/units"
)

const (
	pageBytes = 4096
	// What is written together takes an eighth of the ring at the most, so that others have room beside the largest message.
	ringShare = 8
	// MessageRoom is what a message takes besides its body, at the most: properties, topic, header.
	MessageRoom = 64 * kib
)

// largestMessage is the largest body that a ring has room for.
func largestMessage(ring int64) int64 { return ring/ringShare - MessageRoom }

// powerOfTwo rounds up.
func powerOfTwo(n int64) int64 {
	if n <= 1 {
		return 1
	}
	return 1 << bits.Len64(uint64(n-1))
}

// fit has the largest message fit into the ring. What nobody has set gives way: a small ring makes for small messages, and large messages for a larger ring.
func (l *loader) fit(s *Settings) {
	if largestMessage(s.RingBytes) >= int64(s.MaxMessageBytes) || s.RingBytes < 4*int64(s.MaxMessageBytes) { // Validate tells the latter
		return
	}
	if _, set := l.given["max-message-bytes"]; !set {
		s.MaxMessageBytes = int(largestMessage(s.RingBytes))
		l.notes = append(l.notes, fmt.Sprintf("max-message-bytes: %s, for ring-bytes is %s; set it to have the ring grow with it", units.FormatSize(int64(s.MaxMessageBytes)), units.FormatSize(s.RingBytes)))
		return
	}
	ring := powerOfTwo(ringShare * (int64(s.MaxMessageBytes) + MessageRoom))
	l.notes = append(l.notes, fmt.Sprintf("ring-bytes: %s instead of %s, for max-message-bytes is %s; %s would go with the smaller ring",
		units.FormatSize(ring), units.FormatSize(s.RingBytes), units.FormatSize(int64(s.MaxMessageBytes)), units.FormatSize(largestMessage(s.RingBytes))))
	s.RingBytes = ring
}
