package wire

import "math"

// Kind is the type letter of a value. The letters are RabbitMQ's; the specification gives some of them other meanings.
type Kind byte

// The kinds of values.
const (
	KindBool      Kind = 't'
	KindInt8      Kind = 'b'
	KindUint8     Kind = 'B'
	KindInt16     Kind = 's'
	KindUint16    Kind = 'u'
	KindInt32     Kind = 'I'
	KindUint32    Kind = 'i'
	KindInt64     Kind = 'l'
	KindInt64Spec Kind = 'L' // the specification's letter, which RabbitMQ reads like KindInt64
	KindFloat32   Kind = 'f'
	KindFloat64   Kind = 'd'
	KindDecimal   Kind = 'D'
	KindTimestamp Kind = 'T'
	KindString    Kind = 'S'
	KindBytes     Kind = 'x'
	KindArray     Kind = 'A'
	KindTable     Kind = 'F'
	KindVoid      Kind = 'V'
)

// Value is a value of a table, an array or a property. The zero Value stands for an absent one: its kind is 0, every accessor returns
// false, and it cannot be encoded.
type Value struct {
	kind Kind
	bits uint64 // the encoding of a value of fixed width
	data []byte // the encoding of any other value, without its length
}

// BoolValue returns a value of [KindBool].
func BoolValue(v bool) Value {
	if v {
		return Value{kind: KindBool, bits: 1}
	}
	return Value{kind: KindBool}
}

// Int8Value returns a value of [KindInt8].
func Int8Value(v int8) Value { return Value{kind: KindInt8, bits: uint64(uint8(v))} }

// Uint8Value returns a value of [KindUint8].
func Uint8Value(v uint8) Value { return Value{kind: KindUint8, bits: uint64(v)} }

// Int16Value returns a value of [KindInt16].
func Int16Value(v int16) Value { return Value{kind: KindInt16, bits: uint64(uint16(v))} }

// Uint16Value returns a value of [KindUint16].
func Uint16Value(v uint16) Value { return Value{kind: KindUint16, bits: uint64(v)} }

// Int32Value returns a value of [KindInt32].
func Int32Value(v int32) Value { return Value{kind: KindInt32, bits: uint64(uint32(v))} }

// Uint32Value returns a value of [KindUint32].
func Uint32Value(v uint32) Value { return Value{kind: KindUint32, bits: uint64(v)} }

// Int64Value returns a value of [KindInt64].
func Int64Value(v int64) Value { return Value{kind: KindInt64, bits: uint64(v)} }

// Float32Value returns a value of [KindFloat32].
func Float32Value(v float32) Value {
	return Value{kind: KindFloat32, bits: uint64(math.Float32bits(v))}
}

// Float64Value returns a value of [KindFloat64].
func Float64Value(v float64) Value { return Value{kind: KindFloat64, bits: math.Float64bits(v)} }

// DecimalValue returns a value of [KindDecimal], which is unscaled divided by 10 to the power of scale.
func DecimalValue(scale uint8, unscaled int32) Value {
	return Value{kind: KindDecimal, bits: uint64(scale)<<32 | uint64(uint32(unscaled))}
}

// TimestampValue returns a value of [KindTimestamp], in seconds since 1970.
func TimestampValue(seconds uint64) Value { return Value{kind: KindTimestamp, bits: seconds} }

// StringValue returns a value of [KindString]. v need not be UTF-8.
func StringValue(v string) Value { return Value{kind: KindString, data: []byte(v)} }

// BytesValue returns a value of [KindBytes] that refers to v.
func BytesValue(v []byte) Value { return Value{kind: KindBytes, data: v} }

// ArrayValue returns a value of [KindArray].
func ArrayValue(v Array) Value { return Value{kind: KindArray, data: v.raw} }

// TableValue returns a value of [KindTable].
func TableValue(v Table) Value { return Value{kind: KindTable, data: v.raw} }

// VoidValue returns the value of [KindVoid].
func VoidValue() Value { return Value{kind: KindVoid} }

// Kind returns the type letter of v.
func (v Value) Kind() Kind { return v.kind }

// Bool returns a value of [KindBool].
func (v Value) Bool() (value, ok bool) { return v.kind == KindBool && v.bits != 0, v.kind == KindBool }

// Int64 returns an integer of any width. Timestamps and decimals are not integers.
func (v Value) Int64() (int64, bool) {
	switch v.kind {
	case KindInt8:
		return int64(int8(v.bits)), true
	case KindInt16:
		return int64(int16(v.bits)), true
	case KindInt32:
		return int64(int32(v.bits)), true
	case KindUint8, KindUint16, KindUint32, KindInt64, KindInt64Spec:
		return int64(v.bits), true
	}
	return 0, false
}

// Float64 returns a floating-point number of either width.
func (v Value) Float64() (float64, bool) {
	switch v.kind {
	case KindFloat32:
		return float64(math.Float32frombits(uint32(v.bits))), true
	case KindFloat64:
		return math.Float64frombits(v.bits), true
	}
	return 0, false
}

// Decimal returns the arguments of [DecimalValue].
func (v Value) Decimal() (scale uint8, unscaled int32, ok bool) {
	if v.kind != KindDecimal {
		return 0, 0, false
	}
	return uint8(v.bits >> 32), int32(v.bits), true
}

// Timestamp returns a value of [KindTimestamp], in seconds since 1970.
func (v Value) Timestamp() (uint64, bool) {
	if v.kind != KindTimestamp {
		return 0, false
	}
	return v.bits, true
}

// Bytes returns a value of [KindString] or [KindBytes] without copying it.
func (v Value) Bytes() ([]byte, bool) {
	if v.kind != KindString && v.kind != KindBytes {
		return nil, false
	}
	return v.data, true
}

// Text returns a copy of a value of [KindString] or [KindBytes]. It need not be UTF-8.
func (v Value) Text() (string, bool) {
	b, ok := v.Bytes()
	return string(b), ok
}

// Array returns a value of [KindArray].
func (v Value) Array() (Array, bool) {
	if v.kind != KindArray {
		return Array{}, false
	}
	return arrayOf(v.data), true
}

// Table returns a value of [KindTable].
func (v Value) Table() (Table, bool) {
	if v.kind != KindTable {
		return Table{}, false
	}
	return tableOf(v.data), true
}
