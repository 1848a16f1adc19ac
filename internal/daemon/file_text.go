package daemon

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/textfile"
)

var (
	// unusualSpaces replaces the invisible characters that come along when text is copied from a web page, or when files are joined.
	unusualSpaces = strings.NewReplacer("\u00a0", " ", "\u3000", " ", "\u200b", "", "\ufeff", "")
	codeFence     = regexp.MustCompile("(?m)^ *```\\w* *$")
	colourCode    = regexp.MustCompile(`\x1b\[[\d;]*[mK]`)
	zeroBytes     = regexp.MustCompile(`\x00.?\x00`) // one alone may be a slip in a comment
	// beforeValue matches indentation, key and separator.
	beforeValue = regexp.MustCompile(`(?m)^[\w.\t\p{Zs}\p{Cf}-]*[:=]?[\t\p{Zs}\p{Cf}]*`)
)

// decodeText turns a file into UTF-8 with Unix line ends; every line keeps its number. Bytes of other encodings become
// utf8.RuneError, which does no harm in a comment.
func decodeText(b []byte) (string, error) {
	content, err := textfile.Decode(b)
	if err != nil {
		return "", err
	}
	content = colourCode.ReplaceAllString(content, "")
	if at := zeroBytes.FindStringIndex(content); at != nil {
		return "", fmt.Errorf("line %d: has zero bytes, so the file is binary, UTF-32 or partly UTF-16: save it as plain text in UTF-8", lastLine(content[:at[0]]))
	}
	content = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !strings.ContainsRune("\t\n\f", r) {
			return utf8.RuneError
		}
		return r
	}, content)
	return codeFence.ReplaceAllString(beforeValue.ReplaceAllStringFunc(content, unusualSpaces.Replace), ""), nil
}

func lastLine(content string) int { return 1 + strings.Count(content, "\n") }
