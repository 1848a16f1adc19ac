package daemon

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/doctest"
)

//go:generate go test -run=^TestReferenceIsCurrent$ -count=1 . -update

var update = flag.Bool("update", false, "write the settings into docs/reference/settings.md and docs/reference/configuration.md")

func TestReferenceIsCurrent(t *testing.T) {
	doctest.Generated(t, "docs/reference/settings.md", "settings", Reference(), *update)
	doctest.Generated(t, "docs/reference/configuration.md", "keys", ForeignReference(), *update)
}

func TestReferenceNamesEverything(t *testing.T) {
	text := Reference() + ForeignReference()
	for _, row := range Table {
		require.Contains(t, text, "| `"+row.Name+"` |")
	}
	for key, f := range foreignKeys {
		if f.verdict == unneeded {
			require.NotEmpty(t, f.reason, "the log has to explain %s", key)
		} else {
			require.Contains(t, text, "`"+key+"`")
		}
	}
}
