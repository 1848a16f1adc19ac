package queues

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStoredExchangeLeadsBackToItsDeclaredName(t *testing.T) {
	for _, want := range [][2]string{
		{"shop", "events"}, {"/", "mail:out"}, {"/shop", "amq.topic"}, {"a.b", ":c|d"}, {"50%", "%%"}, {"/", "订单"}, {"/", "q%_"},
	} {
		host, name, ok := DeclaredExchange(StoredExchange(want[0], want[1]))
		require.True(t, ok, want)
		require.Equal(t, want, [2]string{host, name})
	}
	for _, stored := range []string{"events", "shop.events", StoredExchange("shop", strings.Repeat("x", 200))} {
		_, _, ok := DeclaredExchange(stored)
		require.False(t, ok, stored)
	}
}

func TestEachSettingIsShown(t *testing.T) {
	require.Empty(t, new(Settings).shown())
	for field := range reflect.TypeFor[Settings]().Fields() {
		var s Settings
		switch v := reflect.ValueOf(&s).Elem().FieldByIndex(field.Index); {
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(field.Type.Elem()))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		default:
			v.Set(reflect.ValueOf(1).Convert(field.Type))
		}
		require.NotEmpty(t, s.shown(), field.Name)
	}
}
