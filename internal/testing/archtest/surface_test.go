package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
)

// surface is what a file of a public package shows to others.
type surface struct {
	fset     *token.FileSet
	inside   map[string]string // internal packages by their names in the file
	problems []string
}

// checkSurface returns one line for every exported declaration that names a type of an internal package: who uses it could not write that
// type down, and we could not change it.
func checkSurface(shown string, src []byte) []string {
	s := &surface{fset: token.NewFileSet(), inside: map[string]string{}}
	f, err := parser.ParseFile(s.fset, shown, src, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	for _, imp := range f.Imports {
		if p := strings.Trim(imp.Path.Value, `"`); slices.Contains(strings.Split(p, "/"), "internal") {
			name := path.Base(p)
			if imp.Name != nil {
				name = imp.Name.Name
			}
			s.inside[name] = p
		}
	}
	for _, d := range f.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Name.IsExported() && (d.Recv == nil || ofExported(d.Recv.List[0].Type)) {
				s.look(d.Type)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				s.spec(spec)
			}
		}
	}
	return s.problems
}

// ofExported reports whether a receiver's type is exported.
func ofExported(receiver ast.Expr) (exported bool) {
	ast.Inspect(receiver, func(n ast.Node) bool {
		id, ok := n.(*ast.Ident)
		exported = exported || ok && id.IsExported()
		return !ok
	})
	return exported
}

func (s *surface) spec(spec ast.Spec) {
	switch spec := spec.(type) {
	case *ast.TypeSpec:
		if spec.Name.IsExported() {
			s.look(spec.Type)
		}
	case *ast.ValueSpec:
		if spec.Type != nil && slices.ContainsFunc(spec.Names, (*ast.Ident).IsExported) {
			s.look(spec.Type)
		}
	}
}

// look finds internal types in a type, but for fields and methods that are not exported.
func (s *surface) look(t ast.Node) {
	members := func(list *ast.FieldList) {
		for _, f := range list.List {
			if len(f.Names) == 0 || slices.ContainsFunc(f.Names, (*ast.Ident).IsExported) {
				s.look(f.Type)
			}
		}
	}
	ast.Inspect(t, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StructType:
			members(n.Fields)
			return false
		case *ast.InterfaceType:
			members(n.Methods)
			return false
		case *ast.SelectorExpr:
			if id, ok := n.X.(*ast.Ident); ok && s.inside[id.Name] != "" {
				s.problems = append(s.problems, fmt.Sprintf("%s: %s.%s is on the public surface and belongs to %s: give it a public type",
					s.fset.Position(n.Pos()), id.Name, n.Sel.Name, s.inside[id.Name]))
			}
		}
		return true
	})
}
