package daemon

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/magiconair/properties"

	"github.com/metaqio/metaq/internal/base/bounded"
)

// What tools print around a configuration.
var (
	logPrefix     = regexp.MustCompile(`^(\d{4}-\d\d-\d\d[ T])?\d\d\\?:\d\d\\?:\d\d.*?\bINFO\b.*? - `) // mqbroker -m and -p
	javaWarning   = regexp.MustCompile(`^(RocketMQLog:WARN|SLF4J|(OpenJDK|Java HotSpot).* warning:)`)
	tableHeading  = regexp.MustCompile(`^BROKER\s+SETTING\s+VALUE`) // metaq cluster config
	serverHeading = regexp.MustCompile(`^={4,}.*:\d+ *={4,}\s*$`)   // mqadmin getBrokerConfig and getNamesrvConfig
)

var (
	commentLine = regexp.MustCompile(`^($|[#!;＃]|//)`)
	// A backslash that ends a comment continues nothing. In GBK and Shift JIS it is half of a character.
	endsInComment = regexp.MustCompile(`\s#|#.*\x{FFFD}`)
	quotedValue   = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)'|“([^”]*)”|‘([^’]*)’)\s*(?:(?:[#!;＃]|//).*)?$`)

	// Comments behind values. Semicolons separate the items of a list, and a path may be "/mnt/c#" or "/mnt/disk #2".
	valueComment = regexp.MustCompile(`([#＃]|\s(//|[!;])).*`)
	listComment  = regexp.MustCompile(`([#＃]|\s(//|!)|\s;[^:\d]*$).*`)
	pathComment  = regexp.MustCompile(`(^|[\s\p{Zs}])([#＃]($|\D)|[!;]\s).*|\s//.*`)
)

// maxContinuations bounds the further lines of a value. For each, the value so far is searched for a comment.
const maxContinuations = 256

// parseProperties reads Java properties, and allows for what people add to them: quotes, comments behind values, output of tools.
func parseProperties(content string) (pairs []pair, err error) {
	parser := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	lines, servers := strings.Split(content, "\n"), 0
	for i := 0; i < len(lines); i++ {
		number, line := i+1, logPrefix.ReplaceAllString(strings.TrimLeft(lines[i], " \t\f"), "")
		if tableHeading.MatchString(line) {
			return nil, fmt.Errorf("line %d: this is a table of metaq cluster config: write its rows as SETTING=VALUE", number)
		}
		if serverHeading.MatchString(line) {
			if servers++; servers > 1 {
				return nil, fmt.Errorf("line %d: this is output of mqadmin for several servers: keep the part of one", number)
			}
			continue
		}
		if commentLine.MatchString(line) || javaWarning.MatchString(line) {
			continue
		}
		for continues(line) && i+1 < len(lines) {
			if i++; i-number >= maxContinuations {
				return nil, fmt.Errorf("line %d: the value goes on for more than %d lines, which is the limit", number, maxContinuations)
			}
			line = line[:len(line)-1] + strings.TrimLeft(lines[i], " \t\f")
		}
		parsed, err := parser.LoadBytes([]byte(line + "\n")) // line by line, for the library keeps no line numbers
		if err != nil {
			return nil, fmt.Errorf(`line %d: parse properties: %q is not key=value, with every backslash written as \\`, number, line)
		}
		for key, value := range parsed.Map() {
			p := pair{key: key, literal: strings.TrimSpace(value), line: number, inProperties: true} // RocketMQ trims too
			p.value = strings.TrimSpace(bareValue(p, strings.Contains(line, `\#`)))
			pairs = append(pairs, p)
		}
		if err := bounded.Check(len(pairs), maxConfigSettings, "settings"); err != nil {
			return nil, err
		}
	}
	return pairs, nil
}

// continues reports whether a line goes on in the next one.
func continues(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 && !endsInComment.MatchString(line)
}

// bareValue returns a value without its quotes and its comment. escaped says that the line has a # that is marked as no comment.
func bareValue(p pair, escaped bool) string {
	if m := quotedValue.FindStringSubmatch(p.literal); m != nil {
		return strings.Join(m[1:], "")
	}
	comment := valueComment
	switch {
	case p.isPath() && escaped:
		return p.literal
	case p.isPath():
		comment = pathComment
	case p.setting() == "nameservers", p.setting() == "message-delay-levels":
		comment = listComment
	}
	return comment.ReplaceAllString(p.literal, "")
}
