package wire

// MaxDepth is the most levels of tables and arrays inside each other, including the outermost one. It bounds every recursion over values.
const MaxDepth = 64

const (
	sized       = -1 // the width of a value that begins with its length in 4 bytes
	unknownKind = -2
)

// width returns the length of a value after its type letter.
func (k Kind) width() int {
	switch k {
	case KindVoid:
		return 0
	case KindBool, KindInt8, KindUint8:
		return 1
	case KindInt16, KindUint16:
		return 2
	case KindInt32, KindUint32, KindFloat32:
		return 4
	case KindDecimal:
		return 5
	case KindInt64, KindInt64Spec, KindFloat64, KindTimestamp:
		return 8
	case KindString, KindBytes, KindArray, KindTable:
		return sized
	}
	return unknownKind
}

func (k Kind) hasFields() bool { return k == KindTable || k == KindArray }

// malformed returns the error for a table or for properties that cannot be read. RabbitMQ has no specific code for those.
func malformed(format string, args ...any) *Error { return Errorf(InternalError, 0, format, args...) }

// cut splits b after n bytes.
func cut(b []byte, n uint64) (head, rest []byte, err *Error) {
	if n > uint64(len(b)) {
		return nil, nil, malformed("a field of a table or of the properties needs %d bytes, and %d are left", n, len(b))
	}
	return b[:n:n], b[n:], nil
}

// cutSized splits off a length of width bytes, and the bytes that it counts.
func cutSized(b []byte, width uint64) (data, rest []byte, err *Error) {
	length, rest, err := cut(b, width)
	if err != nil {
		return nil, nil, err
	}
	return cut(rest, bigEndian(length))
}

// cutValue splits off a value without a type letter. It does not look inside tables and arrays.
func cutValue(b []byte, kind Kind) (Value, []byte, *Error) {
	switch width := kind.width(); width {
	case unknownKind:
		return Value{}, nil, malformed("a table or array has a value of the unknown type %q", byte(kind))
	case sized:
		data, rest, err := cutSized(b, 4)
		return Value{kind: kind, data: data}, rest, err
	default:
		data, rest, err := cut(b, uint64(width))
		return Value{kind: kind, bits: bigEndian(data)}, rest, err
	}
}

// cutField splits off the first field of a container, which is KindTable or KindArray. The fields of an array have no names.
func cutField(b []byte, container Kind) (name []byte, v Value, rest []byte, err *Error) {
	if container == KindTable {
		if name, b, err = cutSized(b, 1); err != nil {
			return nil, Value{}, nil, err
		}
	}
	if len(b) == 0 {
		return nil, Value{}, nil, malformed("the field %q of a table has no value", name)
	}
	v, rest, err = cutValue(b[1:], Kind(b[0]))
	return name, v, rest, err
}

// checkFields validates the fields of a container at the given depth, which is 1 for the outermost one.
func checkFields(b []byte, container Kind, depth int) *Error {
	if depth > MaxDepth {
		return Errorf(SyntaxError, 0, "tables and arrays are nested too deeply, the limit is %d levels", MaxDepth)
	}
	for len(b) > 0 {
		_, v, rest, err := cutField(b, container)
		if err == nil && v.kind.hasFields() {
			err = checkFields(v.data, v.kind, depth+1)
		}
		if err != nil {
			return err
		}
		b = rest
	}
	return nil
}

// appendValue appends v without its type letter.
func appendValue(dst []byte, v Value) []byte {
	if width := v.kind.width(); width != sized {
		return appendBigEndian(dst, v.bits, width)
	}
	return appendSized(dst, v.data)
}

// appendField appends a field of an outermost container, unless the container would become invalid.
func appendField(dst []byte, container Kind, name string, v Value) ([]byte, *Error) {
	switch {
	case len(name) > MaxShortString:
		return nil, Errorf(InternalError, 0, "the name of a field has %d bytes, the limit is %d", len(name), MaxShortString)
	case v.kind == 0:
		return nil, Errorf(InternalError, 0, "the field %q has no value", name)
	case v.kind.hasFields():
		if err := checkFields(v.data, v.kind, 2); err != nil {
			return nil, err
		}
	}
	if container == KindTable {
		dst = append(append(dst, byte(len(name))), name...)
	}
	return appendValue(append(dst, byte(v.kind)), v), nil
}
