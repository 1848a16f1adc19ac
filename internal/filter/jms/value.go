package jms

import (
	"math"
	"unsafe"
)

type kind uint8

const (
	kindNull kind = iota
	kindBool
	kindInt
	kindFloat
	kindText
)

// Value is the typed value of a header. The zero Value is NULL, which stands for a missing header.
type Value struct {
	text string
	bits uint64 // a boolean, an integer or a floating-point number
	kind kind
}

// Bool returns a boolean value.
func Bool(b bool) Value {
	if b {
		return Value{kind: kindBool, bits: 1}
	}
	return Value{kind: kindBool}
}

// Int returns the value of an integer of any width.
func Int(n int64) Value { return Value{kind: kindInt, bits: uint64(n)} }

// Float returns the value of a floating-point number of any width.
func Float(f float64) Value { return Value{kind: kindFloat, bits: math.Float64bits(f)} }

// Text returns the value of a text in UTF-8.
func Text(s string) Value { return Value{kind: kindText, text: s} }

// TextBytes is [Text] without a copy. The bytes must not change until [Selector.Match] has returned.
func TextBytes(b []byte) Value { return Text(unsafe.String(unsafe.SliceData(b), len(b))) }

func (v Value) is(b bool) bool { return v.kind == kindBool && (v.bits == 1) == b }

func (v Value) isNumber() bool { return v.kind == kindInt || v.kind == kindFloat }

func (v Value) int() int64 { return int64(v.bits) }

// float converts a number of either kind.
func (v Value) float() float64 {
	if v.kind == kindInt {
		return float64(v.int())
	}
	return math.Float64frombits(v.bits)
}
