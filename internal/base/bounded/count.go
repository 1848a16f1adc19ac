package bounded

import "encoding/json"

// JSONCounts has upper bounds for the number of values that decoding a JSON text allocates.
type JSONCounts struct {
	Values     int64
	Containers int64 // objects and arrays
	Items      int64 // of arrays; an empty object or array counts as one more
}

// CountJSON counts the containers and array items of a JSON text without allocating. The counts of an invalid text are meaningless, but
// encoding/json refuses such a text before decoding it.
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

// CountYAML estimates the number of keys and values in a YAML or JSON-like text by counting separators. Separators in strings and comments
// count too, because only a parser could exclude them.
func CountYAML(text string) (count int64) {
	counted := true // no other character has come since the last separator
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
