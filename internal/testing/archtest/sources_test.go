package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// maxDoc is the most lines in the package comment of an internal package. Those of public packages are their manuals.
const maxDoc = 60

// Spelled in two parts, so that this file does not find itself.
var promise = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME)\b`)

// checkDoc demands a doc.go with a package comment.
func checkDoc(p pkg) []string {
	if len(p.GoFiles)+len(p.CgoFiles) == 0 {
		return nil // only tests, or left out on this system
	}
	name := filepath.Join(p.Dir, "doc.go")
	f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.PackageClauseOnly)
	switch {
	case os.IsNotExist(err):
		return []string{p.rel + " has no doc.go: tell what the package does, what it does not, and its main types"}
	case err != nil:
		return []string{fmt.Sprintf("%s: %v", name, err)}
	case f.Doc == nil || len(strings.TrimSpace(f.Doc.Text())) < 80:
		return []string{p.rel + "/doc.go has no package comment, or one that tells nothing"}
	case strings.Contains(p.rel, "internal/") && len(f.Doc.List) > maxDoc:
		return []string{fmt.Sprintf("%s/doc.go has %d lines of comment, the limit is %d: say the rest where its code is", p.rel, len(f.Doc.List), maxDoc)}
	}
	return nil
}

// isTest says whether a file holds tests. The scenarios for protocols do under other names, so that the tests of each protocol can import them.
func isTest(path string) bool {
	return strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "internal/testing/conformance/")
}

// checkSource reports the banned words, calls and statements of one file.
func checkSource(shown string, src []byte) (problems []string) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, shown, src, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	if ast.IsGenerated(f) {
		return nil
	}
	for i, line := range strings.Split(string(src), "\n") {
		if word := promise.FindString(line); word != "" {
			problems = append(problems, fmt.Sprintf("%s:%d says %s: do it now, or write an issue", shown, i+1, word))
		}
	}
	if isTest(shown) {
		problems = append(problems, checkSleep(fset, f)...)
	}
	return append(problems, checkInitializers(fset, f)...)
}

// checkInitializers reports each if statement whose condition does not test what its initializer assigns. Readers skip such a line as error handling.
func checkInitializers(fset *token.FileSet, f *ast.File) (problems []string) {
	for node := range ast.Preorder(f) {
		if s, ok := node.(*ast.IfStmt); ok && s.Init != nil && !testsInitializer(s) {
			problems = append(problems, fmt.Sprintf("%s: the condition does not test the statement before it: write that on a line of its own", fset.Position(s.Pos())))
		}
	}
	return problems
}

func testsInitializer(s *ast.IfStmt) bool {
	var assigned []ast.Expr
	switch init := s.Init.(type) {
	case *ast.AssignStmt:
		assigned = init.Lhs
	case *ast.IncDecStmt:
		assigned = []ast.Expr{init.X}
	}
	for node := range ast.Preorder(s.Cond) {
		tested, ok := node.(ast.Expr)
		if ok && slices.ContainsFunc(assigned, func(e ast.Expr) bool { return types.ExprString(e) == types.ExprString(tested) }) {
			return true
		}
	}
	return false
}

func checkSleep(fset *token.FileSet, f *ast.File) (problems []string) {
	ast.Inspect(f, func(node ast.Node) bool {
		sel, ok := node.(*ast.SelectorExpr)
		if !ok || sel.Sel.Name != "Sleep" {
			return true
		}
		if id, ok := sel.X.(*ast.Ident); ok && id.Name == "time" {
			problems = append(problems, fmt.Sprintf("%s: time.Sleep in a test: wait for the event itself (a channel, synctest.Wait); "+
				"inside a synctest bubble, advance the clock by <-time.After(d)", fset.Position(sel.Pos())))
		}
		return true
	})
	return problems
}
