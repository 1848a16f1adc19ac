package mapping

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// TableOf converts arguments in JSON. A number without a fraction or an exponent is an integer, and null is void.
func TableOf(values queues.Values) (wire.Table, error) {
	decoded := map[string]any{}
	for name, text := range values {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		var value any
		if err := decoder.Decode(&value); err != nil {
			return wire.Table{}, fmt.Errorf("argument %.255s: %w", name, err)
		}
		decoded[name] = value
	}
	return tableOfJSON(decoded)
}

func tableOfJSON(object map[string]any) (wire.Table, error) {
	var fields []wire.Field
	for _, name := range slices.Sorted(maps.Keys(object)) {
		value, err := valueOfJSON(object[name])
		if err != nil {
			return wire.Table{}, err
		}
		fields = append(fields, wire.Field{Name: name, Value: value})
	}
	return wire.NewTable(fields...)
}

func valueOfJSON(value any) (_ wire.Value, err error) {
	switch v := value.(type) {
	case bool:
		return wire.BoolValue(v), nil
	case string:
		return wire.StringValue(v), nil
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return wire.Int64Value(n), nil
		}
		f, err := v.Float64()
		return wire.Float64Value(f), err
	case map[string]any:
		t, err := tableOfJSON(v)
		return wire.TableValue(t), err
	case []any:
		items := make([]wire.Value, len(v))
		for i := range v {
			if items[i], err = valueOfJSON(v[i]); err != nil {
				return wire.Value{}, err
			}
		}
		a, err := wire.NewArray(items...)
		return wire.ArrayValue(a), err
	}
	return wire.VoidValue(), nil
}

// valuesOf is the inverse of TableOf. Of several fields with one name, the first counts.
func valuesOf(t wire.Table) queues.Values {
	values := queues.Values{}
	for name, value := range t.All() {
		if values[string(name)] == nil {
			values[string(name)], _ = json.Marshal(jsonOf(plainValue(value))) // jsonOf returns only what JSON has
		}
	}
	return values
}

func jsonOf(v wire.Value) any {
	if n, ok := v.Int64(); ok {
		return n
	}
	if f, ok := v.Float64(); ok && !math.IsNaN(f) && !math.IsInf(f, 0) {
		return f
	}
	if b, ok := v.Bool(); ok {
		return b
	}
	if t, ok := v.Table(); ok {
		return valuesOf(t)
	}
	if a, ok := v.Array(); ok {
		items := []any{}
		for item := range a.All() {
			items = append(items, jsonOf(item))
		}
		return items
	}
	if v.Kind() == wire.KindVoid {
		return nil
	}
	return v.String()
}

// plainTable keeps of a table only what JSON keeps: neither the order of its fields, nor the widths of its numbers.
func plainTable(t wire.Table) wire.Table {
	var fields []wire.Field
	for name, value := range t.All() {
		fields = append(fields, wire.Field{Name: string(name), Value: plainValue(value)})
	}
	slices.SortStableFunc(fields, func(a, b wire.Field) int { return strings.Compare(a.Name, b.Name) })
	return table(fields...)
}

func plainValue(v wire.Value) wire.Value {
	if n, ok := v.Int64(); ok {
		return wire.Int64Value(n)
	}
	if seconds, ok := v.Timestamp(); ok {
		return wire.Int64Value(int64(seconds))
	}
	if f, ok := v.Float64(); ok {
		return wire.Float64Value(f)
	}
	if b, ok := v.Bool(); ok {
		return wire.BoolValue(b)
	}
	if text, ok := v.Text(); ok {
		return wire.StringValue(text)
	}
	if t, ok := v.Table(); ok {
		return wire.TableValue(plainTable(t))
	}
	if a, ok := v.Array(); ok {
		var items []wire.Value
		for item := range a.All() {
			items = append(items, plainValue(item))
		}
		a, _ = wire.NewArray(items...) // it is as deep as before
		return wire.ArrayValue(a)
	}
	return v
}
