package kafkaconfig

import (
	"cmp"
	"fmt"
	"strings"
)

// AttributePrefix precedes the name of a setting in the name of its attribute. Part of the on-disk format.
const AttributePrefix = "kafka."

// emptyList stands for a list without elements, because an empty value removes an attribute.
const emptyList = "none"

// OfAttribute returns the setting that an attribute keeps, or nil.
func OfAttribute(attribute string) *Setting {
	if name, ok := strings.CutPrefix(attribute, AttributePrefix); ok {
		return Find(name)
	}
	return nil
}

// Stored returns the attribute's value for a result of [Setting.Parse]. It has no comma, with which RocketMQ's tools separate attributes.
func Stored(value string) string { return cmp.Or(strings.ReplaceAll(value, ",", ";"), emptyList) }

// Load is the reverse of [Stored]. It refuses any text that Stored does not return for a valid value.
func (s *Setting) Load(stored string) (string, error) {
	text := strings.ReplaceAll(stored, ";", ",")
	if s.Type == List && stored == emptyList {
		text = ""
	}
	value, err := s.Parse(text)
	if err == nil && Stored(value) != stored {
		return "", fmt.Errorf("%s is %.50q: write it as %.50s", s.Name, stored, Stored(value))
	}
	return value, err
}
