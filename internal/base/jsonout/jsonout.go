package jsonout

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
)

// Marshal is [json.Marshal] of [Normalize]. It copies nothing if the encoding has no null.
func Marshal(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil || !bytes.Contains(data, []byte("null")) {
		return data, err
	}
	return json.Marshal(Normalize(v))
}

// Normalize returns a copy of v in which nil slices and maps are empty. It does not change v, which other goroutines may read.
// Byte slices and types with an encoding of their own stay as they are. v must have no cycles.
func Normalize(v any) any {
	if v == nil {
		return nil
	}
	return normalizer{}.normalized(reflect.ValueOf(v)).Elem().Interface()
}

// normalizer makes normalized copies.
type normalizer struct {
	long *longValues // takes long values out of the copy; may be nil
}

// changes reports whether values of a type may differ in the copy.
func (n normalizer) changes(t reflect.Type) bool {
	return composite(t) || n.long != nil && t.Kind() == reflect.String
}

// normalized returns a pointer to a normalized copy of v.
func (n normalizer) normalized(v reflect.Value) reflect.Value {
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	n.normalize(p.Elem())
	return p
}

// normalize changes an addressable copy. Memory that the copy shares with the original is replaced, not written.
func (n normalizer) normalize(v reflect.Value) {
	t := v.Type()
	if n.long != nil && n.long.take(v) || !composite(t) || encodesItself(t) {
		return
	}
	switch kind := t.Kind(); {
	case kind == reflect.Struct:
		n.normalizeFields(v)
	case !v.CanSet():
	case kind == reflect.Array:
		n.normalizeElements(v)
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(t, 0, v.Len()), v))
		n.normalizeElements(v)
	case kind == reflect.Map:
		m := reflect.MakeMapWithSize(t, v.Len())
		for key, value := range v.Seq2() {
			m.SetMapIndex(key, n.normalized(value).Elem())
		}
		v.Set(m)
	case kind == reflect.Pointer && !v.IsNil():
		v.Set(n.normalized(v.Elem()))
	case kind == reflect.Interface && !v.IsNil():
		v.Set(n.normalized(v.Elem()).Elem())
	}
}

func (n normalizer) normalizeElements(v reflect.Value) {
	if n.changes(v.Type().Elem()) {
		for i := range v.Len() {
			n.normalize(v.Index(i))
		}
	}
}

func (n normalizer) normalizeFields(v reflect.Value) {
	for i := range v.NumField() {
		if !n.changes(v.Field(i).Type()) {
			continue
		}
		field := v.Type().Field(i)
		tag := field.Tag.Get("json")
		omitted := tag == "-" || !field.IsExported() && !field.Anonymous || strings.Contains(tag, ",omitzero") && v.Field(i).IsZero()
		if !omitted {
			n.normalize(v.Field(i))
		}
	}
}

func composite(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct, reflect.Array, reflect.Slice, reflect.Map, reflect.Pointer, reflect.Interface:
		return true
	}
	return false
}

func encodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}
