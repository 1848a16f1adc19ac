package kit

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// Phrase is an English text, or a format for fmt, that is translated before it is shown. The test of the translations finds
// phrases as literal arguments for parameters of this type, and as values in maps of it.
type Phrase string

// Language is a BCP 47 tag.
type Language string

const (
	English Language = "en"
	Chinese Language = "zh-Hans"
)

// LanguageCookie has the language that the reader has chosen.
const LanguageCookie = "metaq_language"

//go:embed zh.json
var chineseJSON []byte

var ChineseTexts = sync.OnceValue(func() (texts map[string]string) {
	_ = json.Unmarshal(chineseJSON, &texts) // a test reads it
	return texts
})

// LanguageOf is the language that the reader has chosen, or else the one that the browser prefers.
func LanguageOf(r *http.Request) Language {
	if chosen := Language(Cookie(r, LanguageCookie)); chosen == English || chosen == Chinese {
		return chosen
	}
	best, most := English, 0.0
	for wish := range strings.SplitSeq(strings.ToLower(strings.ReplaceAll(r.Header.Get("Accept-Language"), " ", "")), ",") {
		tag, quality, _ := strings.Cut(wish, ";q=")
		weight, err := strconv.ParseFloat(quality, 64)
		if err != nil {
			weight = 1
		}
		base, _, _ := strings.Cut(tag, "-")
		if l, ok := map[string]Language{"en": English, "zh": Chinese}[base]; ok && weight > most {
			best, most = l, weight
		}
	}
	return best
}

// Lookup returns the translation stored under key, or else inEnglish.
func (l Language) Lookup(key, inEnglish string) string {
	if l == Chinese {
		if translated, ok := ChineseTexts()[key]; ok {
			return translated
		}
	}
	return inEnglish
}

// T translates a phrase, and formats it with args.
func (l Language) T(p Phrase, args ...any) string {
	return fmt.Sprintf(l.Lookup(string(p), string(p)), args...)
}

// Counted chooses between singular and plural. Both take the number as %s.
func (l Language) Counted(n int64, one, many Phrase) string {
	if n == 1 {
		many = one
	}
	return l.T(many, Count(n))
}
