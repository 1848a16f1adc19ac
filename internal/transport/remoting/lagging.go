package remoting

import "slices"

// A consumer gets one answer for each queue in a pass, and a producer as many as it has sent. So for catchUpPasses passes after
// [Session.Behind], a pass for only the lagging consumers follows each long pass. The other passes end once they have read catchUpShare bytes
// for each ready session. Sessions take turns with reads of up to catchUpBytes, which cost less than a small read from each.
const catchUpPasses, catchUpShare, catchUpBytes = 8, 12 << 10, 96 << 10

// Behind tells the driver that the peer is a lagging consumer, which needs more frequent passes to catch up. Only the worker may call it.
func (s *Session) Behind() {
	if s.lagPasses == 0 {
		s.core.lagging = append(s.core.lagging, s)
	}
	s.lagPasses = catchUpPasses + 1
}

// expireLagging counts a pass for each lagging session.
func (c *core) expireLagging() {
	c.lagging = slices.DeleteFunc(c.lagging, func(s *Session) bool {
		s.lagPasses--
		return s.lagPasses == 0
	})
}
