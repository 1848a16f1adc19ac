//go:build !linux || portable

package remoting

func (*sessionSocket) peerClosed() bool { return false }

// descriptorClosed is false: only Linux reports the end of a stream before the data in front of it are read.
func descriptorClosed(uintptr) bool { return false }
