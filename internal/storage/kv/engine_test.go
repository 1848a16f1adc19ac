package kv

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// See opaque for the reason.
func TestNoFieldNamesATypeOfPebble(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(reflect.Type)
	visit = func(typ reflect.Type) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		require.NotEqual(t, "github.com/cockroachdb/pebble/v2", typ.PkgPath(), "%v", typ)
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
			visit(typ.Elem())
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type)
			}
		}
	}
	visit(reflect.TypeFor[Batch]())
	visit(reflect.TypeFor[Snapshot]())
	require.True(t, seen[reflect.TypeFor[Store]()])
}
