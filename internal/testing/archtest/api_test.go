package archtest

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write what the public packages declare into docs/api.txt, and add new fields and operations to "+operationsFile)

// TestPublicPackagesDeclareWhatIsWrittenDown shows each change of the public packages as a change of docs/api.txt, where a reviewer sees it.
func TestPublicPackagesDeclareWhatIsWrittenDown(t *testing.T) {
	var now []string
	for _, p := range slices.SortedFunc(slices.Values(listed), func(a, b pkg) int { return cmp.Compare(a.rel, b.rel) }) {
		if _, open := public[p.rel]; !open {
			continue
		}
		list := api{}
		for _, name := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			require.NoError(t, err)
			require.NoError(t, list.add(name, src))
		}
		for _, d := range slices.Sorted(maps.Keys(list)) {
			now = append(now, path.Join(module, p.rel)+": "+d)
		}
	}
	name := filepath.Join("..", "..", "..", "docs", "api.txt")
	if *update {
		require.NoError(t, os.WriteFile(name, []byte(strings.Join(now, "\n")+"\n"), 0o666))
	}
	before, err := os.ReadFile(name)
	require.NoError(t, err)
	report(t, compareAPI(strings.Split(strings.TrimSpace(string(before)), "\n"), now))
}

// compareAPI returns one line for each declaration that one of two lists has, and the other has not.
func compareAPI(before, now []string) (problems []string) {
	for _, d := range before {
		if !slices.Contains(now, d) {
			problems = append(problems, d+": this is gone or was changed, which breaks programs that use it. Keep it, and add something beside it")
		}
	}
	for _, d := range now {
		if !slices.Contains(before, d) {
			problems = append(problems, d+": this is new in a public package, where it has to stay: if that is meant, run go test ./internal/testing/archtest -update")
		}
	}
	return problems
}

// api is what a package declares for others: a line for each function, type, field, constant and variable, as far as programs depend on it.
type api map[string]bool

func (a api) put(words ...string) {
	a[strings.Join(strings.Fields(strings.Join(words, " ")), " ")] = true
}

func (a api) add(name string, src []byte) error {
	f, err := parser.ParseFile(token.NewFileSet(), name, src, parser.SkipObjectResolution) // without comments
	if err != nil {
		return err
	}
	for _, d := range f.Decls {
		if d, ok := d.(*ast.GenDecl); ok {
			a.values(d)
		}
	}
	ast.FileExports(f)
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil || ofExported(d.Recv.List[0].Type) {
				d.Body = nil
				a.put(text(d))
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if spec, ok := spec.(*ast.TypeSpec); ok {
					a.typ(spec)
				}
			}
		}
	}
	return nil
}

// values has the values of constants, which programs may depend on, and of variables only the types.
func (a api) values(d *ast.GenDecl) {
	last := &ast.ValueSpec{} // a constant without a value has the one before it
	for i, spec := range d.Specs {
		spec, ok := spec.(*ast.ValueSpec)
		if !ok {
			return
		}
		if len(spec.Values) > 0 {
			last = spec
		}
		for n, name := range spec.Names {
			switch {
			case !name.IsExported():
			case d.Tok == token.CONST:
				a.put("const", name.Name, text(last.Type), "=", strings.ReplaceAll(text(last.Values[n]), "iota", fmt.Sprint(i)))
			case strings.HasPrefix(name.Name, "Err"): // errors.New says so, but what the error says may change
				a.put("var", name.Name, "error")
			default:
				a.put("var", name.Name, text(spec.Type))
			}
		}
	}
}

// typ has a line for each field of a struct, so that a new one is no change of the others.
func (a api) typ(spec *ast.TypeSpec) {
	s, ok := spec.Type.(*ast.StructType)
	if !ok {
		a.put("type", text(spec))
		return
	}
	a.put("type", spec.Name.Name, "struct")
	for _, f := range s.Fields.List {
		for _, name := range f.Names {
			a.put("field", spec.Name.Name+"."+name.Name, text(f.Type))
		}
		if len(f.Names) == 0 {
			a.put("field", spec.Name.Name, "has a", text(f.Type))
		}
	}
}

// text is a declaration without the names of parameters, results and receivers: who calls a function does not use them.
func text(node ast.Node) string {
	if node == nil {
		return ""
	}
	ast.Inspect(node, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			n.Recv = unnamed(n.Recv)
		case *ast.FuncType:
			n.Params, n.Results = unnamed(n.Params), unnamed(n.Results)
		}
		return true
	})
	out := &bytes.Buffer{}
	if err := printer.Fprint(out, token.NewFileSet(), node); err != nil {
		return err.Error()
	}
	return out.String()
}

func unnamed(list *ast.FieldList) *ast.FieldList {
	if list == nil {
		return nil
	}
	types := &ast.FieldList{}
	for _, f := range list.List {
		types.List = append(types.List, slices.Repeat([]*ast.Field{{Type: f.Type}}, max(1, len(f.Names)))...)
	}
	return types
}

func TestAPIRule(t *testing.T) {
	declared := func(src string) []string {
		list := api{}
		require.NoError(t, list.add("a.go", []byte("package a\n"+src)))
		return slices.Sorted(maps.Keys(list))
	}
	const before = `type T struct { A int; b int; I }
		type I interface { F(n int) (err error) }
		func (t *T) M(x int) {}
		const ( C int = iota; D )
		var V, w int = 1, 2
		var Err = errors.New("x")
		func f() {}
		type u struct{ X int }
		func (u) M() {}`
	require.Equal(t, []string{
		"const C int = 0", "const D int = 1", "field T has a I", "field T.A int", "func (*T) M(int)", "type I interface{ F(int) error }", "type T struct",
		"var Err error", "var V int",
	}, declared(before))
	for _, c := range []struct {
		old, new  string
		gone, now int
	}{
		{"func f() {}", "// F is new.\nfunc F() {}", 0, 1},
		{"{}", "{ println() }", 0, 0},
		{"b int", "b string", 0, 0},
		{"b int", "B int", 0, 1},
		{"A int", "A int64", 1, 1},
		{"(x int", "(x, y int", 1, 1},
		{"t *T) M(x", "all *T) M(y", 0, 0},
		{"F(n int)", "F(); G()", 1, 1},
		{"D )", "D; E )", 0, 1},
		{"C int = iota; D", "D int = iota; C", 2, 2},
		{"*T) M", "*T) m", 1, 0},
	} {
		now := strings.Replace(before, c.old, c.new, 1)
		problems := strings.Join(compareAPI(declared(before), declared(now)), "\n")
		require.Equal(t, c.gone, strings.Count(problems, "this is gone"), now)
		require.Equal(t, c.now, strings.Count(problems, "this is new"), now)
	}
}
