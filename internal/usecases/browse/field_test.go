package browse

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFieldsOfJSONBodies(t *testing.T) {
	body := []byte("\ufeff" + `{"id": 9007199254740993, "customer": {"name": "\u5f20", "vip": true, "note": null}, "items": [{"sku": "a"}, {"sku": "b"}], "0": 1}`)
	for path, text := range map[string]string{"id": "9007199254740993", "customer.name": "张", "customer.vip": "true", "customer.note": "null", "items.1.sku": "b", "0": "1"} {
		require.True(t, fieldEquals(body, path, []byte(text)), path)
	}
	for path, text := range map[string]string{"id": "9007199254740992", "customer": "张", "items.2.sku": "b", "items.-1": "a", "id.x": "1", "name": "张", "customer.note.x": "null"} {
		require.False(t, fieldEquals(body, path, []byte(text)), path)
	}
	require.False(t, fieldEquals([]byte("id: 1"), "id", []byte("1")))
}
