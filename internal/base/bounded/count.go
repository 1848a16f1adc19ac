package bounded

import "encoding/json"

// JSONCounts are upper bounds of what decoding a JSON text makes.
type JSONCounts struct {
	Values     int64
	Containers int64 // objects and arrays
	Items      int64 // of arrays; an empty object or array counts as one more
}

// CountJSON counts without allocating. The counts of an invalid text mean nothing, but encoding/json refuses that before it decodes.
func CountJSON(text []byte) (c JSONCounts) {
	var members int64
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = StringEnd(text, i+1)
		case ':':
			members++
		case ',':
			c.Values++
		case '{', '[':
			c.Values++
			c.Containers++
		}
	}
	c.Items = c.Values - members
	return c
}

// StringEnd returns the index of the quotation mark that ends the JSON string with the given start, or the length of the text.
func StringEnd(text []byte, i int) int {
	for ; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return min(i, len(text))
}

// UnmarshalJSON is [json.Unmarshal] for a text whose arrays have at most maxItems items together.
func UnmarshalJSON(text []byte, into any, maxItems int64) error {
	if err := Check(CountJSON(text).Items, maxItems, "items in lists"); err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// CountYAML estimates the names and values of a text in YAML or any dialect of JSON by the marks between them. It counts the marks in strings and
// comments too, because only a parser can tell those.
func CountYAML(text string) (count int64) {
	counted := true // no other character has come since the last mark
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == ' ' || c == '\t':
		case c == '\n' && counted:
		case c == '\n', c == ',', c == ':', c == '[', c == '{', (c == '-' || c == '?') && i+1 < len(text) && text[i+1] <= ' ':
			count, counted = count+1, true
		default:
			counted = false
		}
	}
	return count
}
