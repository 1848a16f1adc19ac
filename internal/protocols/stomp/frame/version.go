package frame

import (
	"fmt"
	"strings"
)

// Version is a version of STOMP, as its headers write it.
type Version string

// The versions. Their order as strings is their order in time.
const (
	V10 Version = "1.0"
	V11 Version = "1.1"
	V12 Version = "1.2"
)

// Supported is the value of the header version in the ERROR that answers [ErrVersion].
const Supported = "1.0,1.1,1.2"

// NegotiateVersion returns the newest version in the header accept-version of a CONNECT or STOMP frame, or 1.0 without that header. Its
// error is [ErrVersion].
func NegotiateVersion(connect *Frame) (Version, error) {
	accepted, found := connect.Get("accept-version")
	if !found {
		return V10, nil
	}
	var newest Version
	for item := range strings.SplitSeq(accepted, ",") {
		if v := Version(strings.Trim(item, " ")); v == V10 || v == V11 || v == V12 {
			newest = max(newest, v)
		}
	}
	if newest == "" {
		return "", fmt.Errorf("%w: the client accepts %.40q, the server %s", ErrVersion, accepted, Supported)
	}
	return newest, nil
}

// escapes reports whether the headers of a command have escapes in this version.
func (v Version) escapes(command string) bool {
	return v != V10 && command != Connect && command != Connected
}
