//go:build !portable

package remoting

import "github.com/metaqio/metaq/internal/transport/eventloop"

func (s *sessionSocket) peerClosed() bool { return s.PeerClosed() }

func descriptorClosed(fd uintptr) bool { return eventloop.PeerClosed(int(fd)) }
