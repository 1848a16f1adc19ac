package entry

import "strconv"

// FormatIDs is the first data format whose releases keep the IDs of topics and groups. An older release reads such rows and only drops the ID, so
// an ID does not raise the format of a folder.
const FormatIDs = 13

// Remade says whether a topic or group that has the ID now is another one than that which had the ID held. One without an ID proves nothing:
// an older release may have dropped it.
func Remade(held, now uint64) bool { return now != 0 && now != held }

// IDText spells the ID of a topic or group for people and for JSON, whose numbers are too short. It is "" if there is none.
func IDText(id uint64) string {
	if id == 0 {
		return ""
	}
	return strconv.FormatUint(id, 10)
}
