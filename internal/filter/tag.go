package filter

// Nameable says whether a tag expression can select a tag. It cannot if the tag is "*", contains "||", or begins or ends with a blank or a control
// character, which clients cut off. A message without a tag needs no name.
func Nameable(tag []byte) bool {
	if len(tag) == 0 {
		return true
	}
	for i := 1; i < len(tag); i++ {
		if tag[i] == '|' && tag[i-1] == '|' {
			return false
		}
	}
	return !isBlank(rune(tag[0])) && !isBlank(rune(tag[len(tag)-1])) && string(tag) != "*"
}

// isBlank is what Java's String.trim cuts off.
func isBlank(r rune) bool { return r <= ' ' }
