package daemon

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/metaqio/metaq/internal/base/units"
)

// Validate returns a line for each rule between settings that s breaks; single values were checked when they were read.
func (s Settings) Validate() (problems []string) {
	fail := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if a, err := netip.ParseAddr(s.Bind); err == nil && !a.IsLoopback() && !s.AllowAnonymous && s.Authentication != AuthenticationRequired {
		fail("bind: %s can be reached from outside, and clients are not authenticated: "+
			"bind to 127.0.0.1, start with --require-authentication, or accept that anyone who reaches the ports may do everything, with --allow-anonymous", s.Bind)
	}
	s.validateJoin(fail)
	s.validateTLS(fail)
	s.validateRegistration(fail)
	s.validateSignOn(fail)
	used := map[int]string{}
	for _, listener := range Listeners {
		p := s.Port(listener)
		if p <= 0 {
			continue
		}
		if other, taken := used[p]; taken {
			fail("%s-port: %d is the %s-port too; every port speaks every protocol, so one of them can be -1", listener, p, other)
		}
		used[p] = listener
	}
	s.validateExternalPorts(used, fail)
	if !slices.ContainsFunc(Listeners, func(l string) bool { return s.Port(l) != Off }) {
		fail("broker-port: all ports are off, so nobody could connect")
	}
	largest := int64(s.MaxMessageBytes)
	switch need := units.FormatSize(powerOfTwo(ringShare * (largest + MaxMessageOverhead))); {
	case s.RingBytes < 4*largest:
		fail("ring-bytes: %s is less than four times max-message-bytes (%s), so a large message could not be written: ring-bytes=%s has room for it, or set a smaller max-message-bytes",
			units.FormatSize(s.RingBytes), units.FormatSize(largest), need)
	case largestMessage(s.RingBytes) < largest:
		fail("max-message-bytes: %s does not fit into ring-bytes (%s), which has room for %s: larger ones need ring-bytes=%s, which takes a restart",
			units.FormatSize(largest), units.FormatSize(s.RingBytes), units.FormatSize(largestMessage(s.RingBytes)), need)
	}
	if s.SegmentBytes < 2*largest {
		fail("segment-bytes: %s is less than twice max-message-bytes (%s), so a large message would not fit into a file: segment-bytes=%s has room for it, or set a smaller max-message-bytes",
			units.FormatSize(s.SegmentBytes), units.FormatSize(largest), units.FormatSize(powerOfTwo(2*largest)))
	}
	if int64(s.MaxPullBytes) > s.MaxAnswerBytes {
		fail("max-pull-bytes: %s for one answer is more than max-answer-bytes (%s) for all of them together: set a smaller one, or a larger max-answer-bytes",
			units.FormatSize(int64(s.MaxPullBytes)), units.FormatSize(s.MaxAnswerBytes))
	}
	if s.RetentionBytes > 0 && s.RetentionBytes < 2*s.SegmentBytes {
		fail("retention-bytes: %s is less than two segments (%s each), and only whole segments are dropped",
			units.FormatSize(s.RetentionBytes), units.FormatSize(s.SegmentBytes))
	}
	if s.DiskMaxUse < 100 && s.DiskStopUse < s.DiskMaxUse {
		fail("disk-stop-use: %d is below disk-max-use (%d), so sends would be refused before old segments are dropped", s.DiskStopUse, s.DiskMaxUse)
	}
	return problems
}
