package daemon

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A pair is a key and its value as the user wrote them, with their location.
type pair struct {
	key, value string
	origin     string // as in Report.Origins

	// Of files only.
	file    string
	line    int
	literal string // the value with its quotes and its comment, as Java reads it
	flaw    error  // why the value cannot be meant; no problem if it is not needed, or if a later source replaces it

	inProperties bool // the file has RocketMQ's format
}

// location returns where the pair was given, as the prefix of a message about the pair.
func (p pair) location() string {
	if p.file == "" {
		return p.origin
	}
	return fmt.Sprintf("%s: line %d: %s", p.file, p.line, p.key)
}

// setting names what the key sets, "" if nothing.
func (p pair) setting() string {
	if _, own := byName[p.key]; own {
		return p.key
	}
	return foreignKeys[respell(p.key)].to
}

// isPath reports whether the value names a file or a folder, and so may contain any character.
func (p pair) isPath() bool { return p.setting() == "data" || p.setting() == "ready-file" }

// refuse reports a wrong value: by its flaw if it has one, which is then the cause of err.
func (l *loader) refuse(p pair, err error) {
	location, why := p.location(), cmp.Or(p.flaw, err).Error()
	shown := strings.Contains(why, strconv.Quote(p.value)) || strings.HasPrefix(strings.TrimPrefix(why, p.key+"="), p.value+" ")
	if p.file != "" && p.value != "" && !shown && p.setting() != initialUser && p.setting() != nameserversKey {
		location += "=" + p.value
	}
	l.problem(location, "%s%s", why, lookalike(p.value))
}

var fullWidth = regexp.MustCompile(`[\x{FF01}-\x{FF5E}]`)

// lookalike points out a character that an East Asian keyboard has produced instead of an ASCII one; "" if there is none.
func lookalike(text string) string {
	found := []rune(fullWidth.FindString(text))
	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf(" (%q is a full-width character: type %q)", found[0], found[0]-'！'+'!')
}

// settingWord matches what may name a setting in a line of Validate: the first word, and words with hyphens.
var settingWord = regexp.MustCompile(`[a-z]+(-[a-z]+)+|^[a-z]+`)

// reword puts a line of Validate into the words of the files that gave its settings, and says where these stand.
func (l *loader) reword(broken string) string {
	var locations []string
	rocketMQ := false
	for _, name := range settingWord.FindAllString(broken, -1) {
		p, set := l.given[name]
		if !set && name == "vip-port" {
			p = l.given["broker-port"]
			broken = strings.Replace(broken, name, "vip-port (broker-port − 2)", 1)
		}
		if at := fmt.Sprintf("%s: line %d", p.file, p.line); p.file != "" && !slices.Contains(locations, at) {
			locations = append(locations, at)
			rocketMQ = rocketMQ || byName[p.key] == nil
		}
	}
	if len(locations) == 0 {
		return broken
	}
	return strings.Join(locations, ", ") + ": " + settingWord.ReplaceAllStringFunc(broken, func(name string) string {
		if p, set := l.given[name]; set {
			return p.key
		}
		if t := byName[name]; rocketMQ && t != nil && len(t.RocketMQ) > 0 {
			return t.RocketMQ[0]
		}
		return name
	})
}
