package console

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// phrase is an English text, or a format for fmt, that is translated before it is shown. The test of the translations finds
// phrases as literal arguments for parameters of this type, and as values in maps of it.
type phrase string

// language is a BCP 47 tag.
type language string

const (
	english language = "en"
	chinese language = "zh-Hans"
)

//go:embed zh.json
var chineseJSON []byte

var chineseTexts = sync.OnceValue(func() (texts map[string]string) {
	_ = json.Unmarshal(chineseJSON, &texts) // a test reads it
	return texts
})

// languageOf is the language that the reader has chosen, or else the one that the browser prefers.
func languageOf(r *http.Request) language {
	if chosen := language(cookie(r, languageCookie)); chosen == english || chosen == chinese {
		return chosen
	}
	best, most := english, 0.0
	for wish := range strings.SplitSeq(strings.ToLower(strings.ReplaceAll(r.Header.Get("Accept-Language"), " ", "")), ",") {
		tag, quality, _ := strings.Cut(wish, ";q=")
		weight, err := strconv.ParseFloat(quality, 64)
		if err != nil {
			weight = 1
		}
		base, _, _ := strings.Cut(tag, "-")
		if l, ok := map[string]language{"en": english, "zh": chinese}[base]; ok && weight > most {
			best, most = l, weight
		}
	}
	return best
}

// lookup is the translation under a key, or else the English text.
func (l language) lookup(key, inEnglish string) string {
	if l == chinese {
		if translated, ok := chineseTexts()[key]; ok {
			return translated
		}
	}
	return inEnglish
}

// T translates a phrase and fills it in.
func (l language) T(p phrase, args ...any) string {
	return fmt.Sprintf(l.lookup(string(p), string(p)), args...)
}

// counted chooses between singular and plural. Both take the number as %s.
func (l language) counted(n int64, one, many phrase) string {
	if n == 1 {
		many = one
	}
	return l.T(many, count(n))
}
