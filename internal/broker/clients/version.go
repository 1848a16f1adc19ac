package clients

import (
	"fmt"
)

// VersionName names a version of the classic protocol: releases from 4.0.0 on are numbered evenly.
func VersionName(ordinal int32) string {
	const first4, first5, perMinor, perPatch = 213, 413, 20, 2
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
