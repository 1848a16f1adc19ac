package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// mayReadErrorTexts are the files below internal that search the text of an error.
var mayReadErrorTexts = map[string]string{
	"internal/tools/importer/source/cluster.go": "RocketMQ 4.9 has no code for a denial",
	"internal/transport/protocol/replicated.go": "for clients, which also talk to RocketMQ's servers",
}

// searches matches the functions of the packages strings and regexp that test a text.
var searches = regexp.MustCompile(`^(Contains|Has|Index|LastIndex|Cut|EqualFold|Compare|Count|Match|Find)`)

// isErrorText recognizes err.Error(), the remark of a classic answer, and the text of a refusal.
func isErrorText(e ast.Expr) (found bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			method, ok := n.Fun.(*ast.SelectorExpr)
			found = found || ok && method.Sel.Name == "Error" && len(n.Args) == 0
		case *ast.SelectorExpr:
			found = found || n.Sel.Name == "Remark" || n.Sel.Name == "Text"
		}
		return !found
	})
	return found
}

// isConstantText recognizes what an error's text must not be compared with. A text that was stored earlier may be, to log a change once.
func isConstantText(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.STRING && e.Value != `""`
	case *ast.SelectorExpr, *ast.CallExpr:
		return true
	}
	return false
}

func decidesByText(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.SelectorExpr)
		return ok && (searches.MatchString(f.Sel.Name) && slices.ContainsFunc(n.Args, isErrorText) || f.Sel.Name == "Detail") // protocol.Command.Detail
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && (isDirectText(n.X) && isConstantText(n.Y) || isDirectText(n.Y) && isConstantText(n.X))
	case *ast.SwitchStmt:
		return n.Tag != nil && isDirectText(n.Tag)
	}
	return false
}

// isDirectText is isErrorText without the arguments of calls.
func isDirectText(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	return (!ok || len(call.Args) == 0) && isErrorText(e)
}

func checkErrorTexts(shown string, src []byte) (problems []string) {
	if !strings.HasPrefix(shown, "internal/") || strings.HasPrefix(shown, "internal/testing/") || mayReadErrorTexts[shown] != "" {
		return nil
	}
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, shown, src, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if decidesByText(n) && !isJSONNull(n) {
			problems = append(problems, fmt.Sprintf("%s decides by the text of an error: use errors.Is, or a refusal's Reason or Detail", fset.Position(n.Pos())))
		}
		return true
	})
	return problems
}

// isJSONNull recognizes a decoder's test for a missing value.
func isJSONNull(n ast.Node) bool {
	if comparison, ok := n.(*ast.BinaryExpr); ok {
		value, ok := comparison.Y.(*ast.BasicLit)
		return ok && value.Value == `"null"`
	}
	return false
}

func TestNoServerCodeDecidesByTheTextOfAnError(t *testing.T) {
	for _, p := range listed {
		for _, name := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			require.NoError(t, err)
			report(t, checkErrorTexts(path.Join(p.rel, name), src))
		}
	}
}

func TestErrorTextRule(t *testing.T) {
	for code, want := range map[string]int{
		`strings.Contains(err.Error(), "x")`:                           1,
		`strings.HasPrefix(strings.ToLower(a.Remark), "x")`:            1,
		`strings.Contains(refusal.Of(err).Text, refusal.Follower)`:     1,
		`pattern.MatchString(why.Text)`:                                1,
		`err.Error() != errNoLeader.Error()`:                           1,
		`"x" == why.Text`:                                              1,
		`a.Detail()`:                                                   1,
		`func() { switch err.Error() {} }`:                             1,
		`before != err.Error() && a.Remark != "" && errors.Is(err, e)`: 0,
	} {
		require.Len(t, checkErrorTexts("internal/x/x.go", []byte("package x; var _ = "+code)), want, code)
	}
}
