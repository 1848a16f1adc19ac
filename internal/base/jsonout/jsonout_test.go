package jsonout

import (
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type inner struct{ List []int }

func TestEmptyListsAreNotNull(t *testing.T) {
	type outer struct {
		inner
		Pointer, Absent *inner
		Elements        []inner
		Array           [1]inner
		ByName          map[string][]string
		Map             map[string]int
		Any             any
		Empty           []int `json:",omitempty"`
		Zero            []int `json:",omitzero"`
		Raw             json.RawMessage
		Time            time.Time
		Addr            netip.Addr
	}
	value := func() outer {
		return outer{Pointer: &inner{}, Elements: []inner{{}, {[]int{1}}}, ByName: map[string][]string{"a": nil}, Any: inner{}, Addr: netip.IPv6Loopback()}
	}
	shared := value()
	data, err := Marshal(&shared)
	require.NoError(t, err)
	require.JSONEq(t, `{"List":[],"Pointer":{"List":[]},"Absent":null,"Elements":[{"List":[]},{"List":[1]}],"Array":[{"List":[]}],"ByName":{"a":[]},"Map":{},
		"Any":{"List":[]},"Raw":null,"Time":"0001-01-01T00:00:00Z","Addr":"::1"}`, string(data))
	require.Equal(t, value(), shared, "the original is unchanged")

	for want, v := range map[string]any{"[]": []string(nil), "null": nil, `["null"]`: []string{"null"}} {
		data, err := Marshal(v)
		require.NoError(t, err)
		require.Equal(t, want, string(data))
	}
}
