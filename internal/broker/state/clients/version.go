package clients

import (
	"fmt"

	"github.com/metaqio/metaq/internal/broker/admission"
)

// The ordinals of 4.0.0 and 5.0.0, and the steps between releases.
const first4, first5, perMinor, perPatch = 213, 413, 20, 2

// Protocol names the protocol of the client's connection.
func (c *Client) Protocol() string { return c.Identity().Protocol }

// VersionName is the version that the client says it has.
func (c *Client) VersionName() string {
	if c.Release != "" {
		return c.Release
	}
	return VersionName(c.Version)
}

// ShownVersion returns the version ordinal to show in RocketMQ's tools. This is the ordinal of the client's own version, if the tools have
// a name for it.
func (c *Client) ShownVersion() int32 {
	var minor, patch int32
	if n, _ := fmt.Sscanf(c.Release, "5.%d.%d", &minor, &patch); n == 2 && min(minor, patch) >= 0 && max(minor, patch) <= 9 {
		return first5 + minor*perMinor + patch*perPatch
	}
	return c.Version
}

// WithProtocol adds the protocol to the name of a version, unless it is the classic one.
func WithProtocol(version, protocol string) string {
	if title := admission.TraitsOf(protocol).Title; title != "" {
		return version + " (" + title + ")"
	}
	return version
}

// VersionName names a version of the classic protocol: releases from 4.0.0 on are numbered evenly.
func VersionName(ordinal int32) string {
	major, from := int32(4), ordinal-first4
	if ordinal >= first5 {
		major, from = 5, ordinal-first5
	}
	if from < 0 {
		return fmt.Sprint(ordinal)
	}
	release := from + from%perPatch // a snapshot has the number before its release's
	text := fmt.Sprintf("%d.%d.%d", major, release/perMinor, release%perMinor/perPatch)
	if release != from {
		text += "-SNAPSHOT"
	}
	return text
}
