package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatBecameOfAMessage(t *testing.T) {
	for _, test := range []struct {
		name                 string
		track                Track
		wanted, broadcasting bool
		want                 TrackState
	}{
		{"beyond", Track{Members: 1, Committed: 6, Pulled: 9}, true, false, TrackConsumed},
		{"beyond, and gone", Track{Committed: 6}, true, false, TrackConsumed},
		{"not wanted", Track{Members: 1, Committed: 6}, false, false, TrackFiltered},
		{"on its way", Track{Members: 1, Committed: 5, Pulled: 6}, true, false, TrackPulled},
		{"not wanted, and passed by a pull", Track{Members: 1, Committed: 5, Pulled: 6}, false, false, TrackNotYet},
		{"before", Track{Members: 1, Committed: 5, Pulled: 5}, true, false, TrackNotYet},
		{"gone", Track{Committed: 5, Pulled: 6}, true, false, TrackOffline},
		{"broadcasting", Track{Members: 1, Committed: 6}, true, true, TrackBroadcasting},
	} {
		require.Equal(t, test.want, test.track.consumptionState(5, test.wanted, test.broadcasting), test.name)
	}
}

func TestWhoWantsAMessage(t *testing.T) {
	m := &Message{Properties: map[string]string{"TAGS": "new", "price": "10"}}
	for expression, want := range map[string]bool{"*": true, "new || paid": true, "paid": false} {
		got, err := matchesFilter(Subscription{Type: "TAG", Expression: expression}, m)
		require.NoError(t, err)
		require.Equal(t, want, got, expression)
	}
	for expression, want := range map[string]bool{"price > 3": true, "price > 30": false} {
		got, err := matchesFilter(Subscription{Type: "SQL92", Expression: expression}, m)
		require.NoError(t, err)
		require.Equal(t, want, got, expression)
	}
	got, err := matchesFilter(Subscription{Type: "XPATH", Expression: "//a"}, m)
	require.Error(t, err)
	require.True(t, got)
}
