package entry

import "strconv"

// FormatIDs is the first data format whose releases keep the IDs of topics and groups. An older release reads such rows and only drops the ID, so
// an ID does not raise the format of a folder.
const FormatIDs = 13

// Recreated reports whether a topic or group was deleted and created again, given its earlier and its current ID. A current ID of 0 proves
// nothing, because an older release may have dropped the ID.
func Recreated(earlier, now uint64) bool { return now != 0 && now != earlier }

// IDText spells the ID of a topic or group for people and for JSON, whose numbers are too short. It is "" if there is none.
func IDText(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 10)
}
