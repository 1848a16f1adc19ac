package proxies

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/pires/go-proxyproto"
)

const (
	maxTextBytes   = 107 // of a header of version 1
	fixedBytes     = 16  // of a header of version 2; the last two are the length of the rest
	maxBinaryBytes = 4 << 10
)

var errUntrusted = errors.New("it begins with a header of the PROXY protocol, but its address is not in the setting trusted-proxies: " +
	"add the balancer there, or switch the PROXY protocol off in the balancer")

// ReadHeader reads the header of the PROXY protocol at the beginning of a peer's input. size is 0 while the header is incomplete.
func (t Trusted) ReadHeader(peer netip.AddrPort, input []byte) (client netip.AddrPort, size int, err error) {
	if !t.Has(peer.Addr()) {
		return client, 0, errUntrusted
	}
	if size, err = headerSize(input); err != nil || size == 0 {
		return client, 0, err
	}
	header, err := proxyproto.Read(bufio.NewReader(bytes.NewReader(input[:size])))
	if err != nil {
		return client, 0, fmt.Errorf("read the header of the PROXY protocol: %w", err)
	}
	if source, _, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
		return forwarded(source.AddrPort()), size, nil
	}
	return forwarded(peer), size, nil // a health check
}

// headerSize returns 0 if more input is needed.
func headerSize(input []byte) (int, error) {
	size, limit := len(input)+1, maxBinaryBytes
	switch {
	case bytes.HasPrefix(input, proxyproto.SIGV1):
		limit = maxTextBytes
		if bytes.IndexByte(input, '\n') >= 0 {
			size = bytes.IndexByte(input, '\n') + 1
		}
	case len(input) >= fixedBytes:
		size = fixedBytes + int(binary.BigEndian.Uint16(input[fixedBytes-2:]))
	}
	if size > limit {
		return 0, fmt.Errorf("the header of the PROXY protocol has more than %d bytes", limit)
	}
	if size > len(input) {
		return 0, nil
	}
	return size, nil
}
