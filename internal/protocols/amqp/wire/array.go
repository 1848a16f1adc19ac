package wire

import "iter"

// Array is a valid field array in its encoded form. Its values may differ in kind.
type Array struct{ raw []byte }

// arrayOf wraps valid bytes. Every empty array is the zero Array.
func arrayOf(raw []byte) Array {
	if len(raw) == 0 {
		return Array{}
	}
	return Array{raw}
}

// NewArray returns an array of the values. It fails for the zero [Value], and beyond [MaxDepth].
func NewArray(values ...Value) (Array, error) {
	var raw []byte
	for _, v := range values {
		var err *Error
		if raw, err = appendField(raw, KindArray, "", v); err != nil {
			return Array{}, err
		}
	}
	return arrayOf(raw), nil
}

// All yields the values in order, without allocating.
func (a Array) All() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		for b := a.raw; len(b) > 0; {
			_, v, rest, _ := cutField(b, KindArray)
			if !yield(v) {
				return
			}
			b = rest
		}
	}
}
