package fuzzinput

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
)

// Source derives choices from the bytes of a fuzzer input. After the last byte, it always makes the first, most common choice.
type Source struct {
	input []byte
	texts map[string][]string // the valid values, by the name of a field
}

// New returns a source that has no input, and knows no valid value yet.
func New() *Source { return &Source{texts: map[string][]string{}} }

// Use replaces the input. The valid values stay.
func (s *Source) Use(input []byte) { s.input = input }

// More reports whether bytes are left.
func (s *Source) More() bool { return len(s.input) > 0 }

func (s *Source) take(n int) []byte {
	taken := s.input[:min(n, len(s.input))]
	s.input = s.input[len(taken):]
	return taken
}

// Below returns a number from 0 to n-1. n is at most 256.
func (s *Source) Below(n int) int {
	for _, b := range s.take(1) {
		return int(b) % n
	}
	return 0
}

// OneIn reports true for one of n inputs.
func (s *Source) OneIn(n int) bool { return s.Below(n) == n-1 }

// Pick returns one of the values, chosen by the input.
func Pick[T any](s *Source, values ...T) T { return values[s.Below(len(values))] }

// Unusual reports whether a field is to get a value that is probably wrong.
func (s *Source) Unusual() bool { return s.OneIn(12) }

// Number returns a small number, or a boundary value of an integer type with the given number of bits.
func (s *Source) Number(bits int) int64 {
	if !s.Unusual() {
		return Pick[int64](s, 0, 1, 1, 2, 32)
	}
	largest := int64(math.MaxInt64) >> (64 - bits)
	return Pick(s, -1, -2, largest, largest-1, -largest-1, largest/1000, largest>>(bits/2))
}

// maxTexts bounds the values that are kept for a field, so that recent ones are chosen often.
const maxTexts = 8

// Learn adds valid values of a field, such as the receipt handles in an answer.
func (s *Source) Learn(field string, texts ...string) {
	for _, text := range texts {
		if known := s.texts[field]; !slices.Contains(known, text) {
			s.texts[field] = append(known[max(0, len(known)+1-maxTexts):], text)
		}
	}
}

var longText = strings.Repeat("a", 70_000)

// Text returns a valid value of a field, or an unusual text. It returns "" for a field without valid values.
func (s *Source) Text(field string) string {
	valid := ""
	if known := s.texts[field]; len(known) > 0 {
		valid = Pick(s, known...)
	}
	switch {
	case !s.Unusual():
		return valid
	case s.OneIn(4):
		return string(s.take(s.Below(16)))
	}
	return Pick(s, "", "x", " ", "\x00", "a\x01b\x02", "订单", "../x", "-1", "%RETRY%"+valid, "%DLQ%"+valid, "%LMQ%"+valid, "SCHEDULE_TOPIC_XXXX",
		valid+"0", valid[:len(valid)/2], strings.ReplaceAll(valid, "1", "-1"), strings.ReplaceAll(valid, "0", "99999999999"), longText)
}

// Logger fails the test when a server logs that it has recovered from a panic.
func Logger(t testing.TB) *slog.Logger {
	return slog.New(slog.NewTextHandler(panicWatch{t}, &slog.HandlerOptions{Level: slog.LevelError}))
}

type panicWatch struct{ t testing.TB }

func (w panicWatch) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("panic")) {
		w.t.Errorf("%s", bytes.ReplaceAll(line, []byte(`\n`), []byte("\n")))
	}
	return len(line), nil
}
