package daemon

import (
	"fmt"
	"math/bits"

	"github.com/metaqio/metaq/internal/base/units"
)

const (
	pageBytes = 4096
	// A batch takes at most an eighth of the ring buffer, so that other writes still fit beside the largest message.
	ringShare = 8
	// MaxMessageOverhead is the most that a message takes besides its body: properties, topic and header.
	MaxMessageOverhead = 64 * kib
)

// largestMessage returns the largest body that a ring buffer of the given size allows.
func largestMessage(ring int64) int64 { return ring/ringShare - MaxMessageOverhead }

// powerOfTwo rounds n up to a power of two.
func powerOfTwo(n int64) int64 {
	if n <= 1 {
		return 1
	}
	return 1 << bits.Len64(uint64(n-1))
}

// fitMessageToRing makes the largest message fit into the ring buffer, by adjusting the setting that the user has not set: a small ring
// lowers max-message-bytes, and large messages raise ring-bytes.
func (l *loader) fitMessageToRing(s *Settings) {
	if largestMessage(s.RingBytes) >= int64(s.MaxMessageBytes) || s.RingBytes < 4*int64(s.MaxMessageBytes) { // Validate tells the latter
		return
	}
	if _, set := l.given["max-message-bytes"]; !set {
		s.MaxMessageBytes = int(largestMessage(s.RingBytes))
		l.remarks = append(l.remarks, fmt.Sprintf("max-message-bytes: %s, for ring-bytes is %s; set it to have the ring grow with it", units.FormatSize(int64(s.MaxMessageBytes)), units.FormatSize(s.RingBytes)))
		return
	}
	ring := powerOfTwo(ringShare * (int64(s.MaxMessageBytes) + MaxMessageOverhead))
	l.remarks = append(l.remarks, fmt.Sprintf("ring-bytes: %s instead of %s, for max-message-bytes is %s; %s would go with the smaller ring",
		units.FormatSize(ring), units.FormatSize(s.RingBytes), units.FormatSize(int64(s.MaxMessageBytes)), units.FormatSize(largestMessage(s.RingBytes))))
	s.RingBytes = ring
}
