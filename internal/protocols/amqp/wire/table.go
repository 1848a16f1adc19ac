package wire

import (
	"bytes"
	"iter"
	"slices"
)

// Table is a valid field table in its encoded form. Names may repeat, and need not be UTF-8.
type Table struct{ raw []byte }

// Field is a name with its value.
type Field struct {
	Name  string
	Value Value
}

// tableOf wraps valid bytes. Every empty table is the zero Table.
func tableOf(raw []byte) Table {
	if len(raw) == 0 {
		return Table{}
	}
	return Table{slices.Clip(raw)}
}

// ParseTable validates the fields in b, which does not include the table's length. The table refers to b.
func ParseTable(b []byte) (Table, error) {
	if err := checkFields(b, KindTable, 1); err != nil {
		return Table{}, err
	}
	return tableOf(b), nil
}

// NewTable returns a table with the fields in the given order. It fails for a name of more than [MaxShortString] bytes, for the zero
// [Value], and beyond [MaxDepth].
func NewTable(fields ...Field) (Table, error) {
	var raw []byte
	for _, f := range fields {
		var err *Error
		if raw, err = appendField(raw, KindTable, f.Name, f.Value); err != nil {
			return Table{}, err
		}
	}
	return tableOf(raw), nil
}

// Bytes returns what [ParseTable] accepts. The caller must not change it.
func (t Table) Bytes() []byte { return t.raw }

// IsEmpty reports whether t has no fields.
func (t Table) IsEmpty() bool { return len(t.raw) == 0 }

// Clone returns a table that does not refer to the bytes of t.
func (t Table) Clone() Table { return tableOf(bytes.Clone(t.raw)) }

// All yields the names and values in order, without allocating.
func (t Table) All() iter.Seq2[[]byte, Value] {
	return func(yield func([]byte, Value) bool) {
		for b := t.raw; len(b) > 0; {
			name, v, rest, _ := cutField(b, KindTable)
			if !yield(name, v) {
				return
			}
			b = rest
		}
	}
}

// Get returns the value of the first field with that name, as RabbitMQ does, or the zero [Value].
func (t Table) Get(name string) Value {
	for n, v := range t.All() {
		if string(n) == name {
			return v
		}
	}
	return Value{}
}

// Has reports whether t has a field with that name.
func (t Table) Has(name string) bool { return t.Get(name).kind != 0 }

// With returns a copy of t with exactly one field of that name. The field takes the place of the first such field of t, or comes last.
// With fails like [NewTable].
func (t Table) With(name string, v Value) (Table, error) {
	field, err := appendField(nil, KindTable, name, v)
	if err != nil {
		return Table{}, err
	}
	return t.replace(name, field), nil
}

// Without returns a table without the fields of that name. It copies t only if t has such a field.
func (t Table) Without(name string) Table {
	if !t.Has(name) {
		return t
	}
	return t.replace(name, nil)
}

func (t Table) replace(name string, field []byte) Table {
	raw := make([]byte, 0, len(t.raw)+len(field))
	for b := t.raw; len(b) > 0; {
		n, _, rest, _ := cutField(b, KindTable)
		if string(n) == name {
			raw, field = append(raw, field...), nil
		} else {
			raw = append(raw, b[:len(b)-len(rest)]...)
		}
		b = rest
	}
	return tableOf(append(raw, field...))
}
