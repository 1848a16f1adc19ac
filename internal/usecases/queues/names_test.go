package queues

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

func TestTheStoredNamesOfQueuesStay(t *testing.T) {
	for names, want := range map[[2]string]string{
		{"/", "shop.orders"}: "shop|orders", {"/", "a b"}: "a%20b", {"test", "q"}: "test%%q", {"/", "%DLQ%q"}: "q%_%25DLQ%25q", {"/a", "q"}: "q%_%2Fa%%q",
	} {
		require.Equal(t, want, TopicOf(names[0], names[1]))
	}
}

func FuzzDifferentNamesStayDifferentAndValid(f *testing.F) {
	f.Add("a", "20x", "/", "a x")
	f.Add("/", "a%%b", "a", "b")
	f.Add("/", strings.Repeat("é", 100)+"1", "/", strings.Repeat("é", 100)+"2")
	f.Add("/", "_x", "/", ".x")
	f.Fuzz(func(t *testing.T, host, name, otherHost, other string) {
		if host == "" || name == "" || otherHost == "" || other == "" || host == otherHost && name == other {
			return
		}
		require.NoError(t, message.ValidGroup(TopicOf(host, name)))
		require.NotEqual(t, TopicOf(host, name), TopicOf(otherHost, other))
		stored := StoredExchange(host, name)
		require.NoError(t, routing.CheckExchange(&graph.Exchange{Name: stored, Type: graph.Direct, Declaration: graph.Declaration{Declared: true}}))
		require.NotEqual(t, stored, StoredExchange(otherHost, other))
	})
}
