package kafkaconfig

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Type is the type of a setting, with its number in Kafka's protocol.
type Type int8

// The types of topic settings.
const (
	Boolean Type = 1
	String  Type = 2
	Int     Type = 3
	Long    Type = 5
	Double  Type = 6
	List    Type = 7
)

// Setting is a topic setting.
type Setting struct {
	Name    string
	Type    Type
	Default string // Kafka's
	Broker  string // the broker's setting that Kafka reports as the synonym of the default; may be empty
	Hidden  bool   // it is reported only for a topic that has it

	min, max int64    // of an integer, besides the default; max 0: that of the type
	words    []string // the values of a string, or the elements of a list
}

// maxValueBytes bounds a value, because a topic's attributes are part of each copy of the catalog.
const maxValueBytes = 8 << 10

// Find returns the setting with a name, or nil.
func Find(name string) *Setting {
	if i, ok := slices.BinarySearchFunc(Settings, name, func(s Setting, name string) int { return strings.Compare(s.Name, name) }); ok {
		return &Settings[i]
	}
	return nil
}

// Parse checks a value, and returns it in the form in which Kafka reports it.
func (s *Setting) Parse(text string) (value string, err error) {
	if len(text) > maxValueBytes {
		return "", fmt.Errorf("%s has %d bytes, the limit is %d", s.Name, len(text), maxValueBytes)
	}
	value = strings.TrimSpace(text)
	switch s.Type {
	case Boolean:
		if value = strings.ToLower(value); value != "true" && value != "false" {
			err = errors.New("true or false")
		}
	case String:
		err = s.checkWord(value)
	case Int, Long:
		value, err = s.parseInteger(value)
	case Double:
		value, err = parseRatio(value)
	case List:
		value, err = s.parseList(value)
	}
	if err != nil {
		return "", fmt.Errorf("%s is %.50q: it is %w", s.Name, text, err)
	}
	return value, nil
}

var (
	version  = regexp.MustCompile(`^[0-9][0-9A-Za-z.-]*$`)
	replicas = regexp.MustCompile(`^(\*|([0-9]+:[0-9]+)?(,([0-9]+:[0-9]+)?)*)$`)
)

func (s *Setting) checkWord(word string) error {
	switch {
	case s.words == nil && !version.MatchString(word):
		return errors.New("a version like 2.8-IV1")
	case s.words != nil && !slices.Contains(s.words, word):
		return errors.New("one of " + strings.Join(s.words, ", "))
	}
	return nil
}

func (s *Setting) parseInteger(text string) (string, error) {
	limit := cmp.Or(s.max, math.MaxInt64)
	if s.Type == Int {
		limit = min(limit, math.MaxInt32)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	value := strconv.FormatInt(n, 10)
	if err != nil || (n < s.min || n > limit) && value != s.Default {
		return "", fmt.Errorf("a number from %d to %d", s.min, limit)
	}
	return value, nil
}

// parseRatio writes a number as Java does.
func parseRatio(text string) (string, error) {
	ratio, err := strconv.ParseFloat(text, 64)
	if inRange := ratio >= 0 && ratio <= 1; err != nil || !inRange {
		return "", errors.New("a number from 0 to 1")
	}
	digits, exponent := strconv.FormatFloat(ratio, 'f', -1, 64), ""
	if ratio > 0 && ratio < 0.001 {
		digits, exponent, _ = strings.Cut(strconv.FormatFloat(ratio, 'E', -1, 64), "E-")
		exponent = "E-" + strings.TrimLeft(exponent, "0")
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + exponent, nil
}

func (s *Setting) parseList(text string) (string, error) {
	elements := Elements(text)
	if s.words == nil {
		if text = strings.Join(elements, ","); !replicas.MatchString(text) {
			return "", errors.New("* or a list of PARTITION:BROKER")
		}
		return text, nil
	}
	var distinct []string
	for _, word := range elements {
		if !slices.Contains(s.words, word) {
			return "", errors.New("a list of " + strings.Join(s.words, " and "))
		}
		if !slices.Contains(distinct, word) {
			distinct = append(distinct, word)
		}
	}
	return strings.Join(distinct, ","), nil
}

// Elements splits the value of a list.
func Elements(list string) (elements []string) {
	if list == "" {
		return nil
	}
	for element := range strings.SplitSeq(list, ",") {
		elements = append(elements, strings.TrimSpace(element))
	}
	return elements
}
