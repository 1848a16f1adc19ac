package archtest

import (
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A documentation page shows an example as a whole program, if all that it uses is in its file.
func TestExamplesCanBeCopied(t *testing.T) {
	for _, p := range listed {
		if _, open := public[p.rel]; !open {
			continue
		}
		for _, name := range p.XTestGoFiles {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.ParseComments)
			require.NoError(t, err)
			for _, e := range doc.Examples(file) {
				require.NotNil(t, e.Play, "%s: Example%s uses something of another file", p.rel, e.Name)
				for _, imp := range file.Imports {
					require.NotContains(t, imp.Path.Value, "/internal/", "%s/%s: nobody else can import that", p.rel, name)
				}
			}
		}
	}
}
