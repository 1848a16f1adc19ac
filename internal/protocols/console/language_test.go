package console

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/console/kit"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func isPhrase(typeName string) bool { return strings.HasSuffix(strings.ToLower(typeName), "phrase") }

// phrasesIn finds the literals that become phrases.
func phrasesIn(nodes []ast.Node) map[string]bool {
	parameters := map[string][]string{} // types, by the name of their function
	for _, n := range nodes {
		if f, ok := n.(*ast.FuncDecl); ok {
			for _, p := range f.Type.Params.List {
				parameters[f.Name.Name] = append(parameters[f.Name.Name], slices.Repeat([]string{types.ExprString(p.Type)}, len(p.Names))...)
			}
		}
	}
	found := map[string]bool{}
	add := func(e ast.Expr) {
		if literal, ok := e.(*ast.BasicLit); ok {
			text, _ := strconv.Unquote(literal.Value)
			found[text] = true
		}
	}
	for _, n := range nodes {
		switch n := n.(type) {
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			wanted := parameters[name[strings.LastIndex(name, ".")+1:]]
			for i, argument := range n.Args {
				if len(wanted) > 0 && isPhrase(wanted[min(i, len(wanted)-1)]) {
					add(argument)
				}
			}
		case *ast.CompositeLit:
			if list, ok := n.Type.(*ast.ArrayType); ok && isPhrase(types.ExprString(list.Elt)) {
				for _, e := range n.Elts {
					add(e)
				}
			}
			if m, ok := n.Type.(*ast.MapType); ok && isPhrase(types.ExprString(m.Value)) {
				for _, e := range n.Elts {
					add(e.(*ast.KeyValueExpr).Value)
				}
			}
		}
	}
	return found
}

func phrasesOfPackage(t *testing.T, folders ...string) map[string]bool {
	var names []string
	for _, folder := range folders {
		more, err := filepath.Glob(folder + "/*.go")
		require.NoError(t, err)
		names = append(names, more...)
	}
	var nodes []ast.Node
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		nodes = slices.AppendSeq(nodes, ast.Preorder(file))
	}
	return phrasesIn(nodes)
}

func TestEveryPhraseIsTranslated(t *testing.T) {
	needed := phrasesOfPackage(t, ".", "kit")
	maps.Copy(needed, phrasesOfPackage(t, "../../usecases/alarm"))
	for _, cause := range []string{metrics.JumpDeleted, metrics.JumpBeyond, metrics.JumpBack, metrics.JumpAhead} {
		needed[cause] = true
	}
	for _, text := range manage.CaveatTexts() {
		needed[text] = true
	}
	for _, k := range alarm.Kinds() {
		require.Contains(t, alarmKinds, string(k.Kind))
		needed["alarm/"+string(k.Kind)+"/meaning"], needed["alarm/"+string(k.Kind)+"/next"] = true, true
	}
	for _, key := range []string{"alarm/test", "alarm/test/meaning", "alarm/test/next"} {
		needed[key] = true
	}
	for _, s := range daemon.Table {
		needed["setting/"+s.Name] = true
	}
	for _, a := range admin.TopicAttributes() {
		if !slices.Contains(ineffectiveAttributes, a.Name) {
			needed["attribute/"+a.Name] = true
		}
	}
	var problems []string
	for _, key := range slices.Sorted(maps.Keys(needed)) {
		if kit.ChineseTexts()[key] == "" {
			problems = append(problems, "zh.json lacks: "+key)
		}
	}
	for key := range kit.ChineseTexts() {
		if !needed[key] {
			problems = append(problems, "no page uses: "+key)
		}
	}
	require.Empty(t, strings.Join(problems, "\n"))
}

func TestEveryAuditedActionHasAName(t *testing.T) {
	actions, found := regexp.MustCompile(`(?:audit\.Change\{Action: |\.operate\(ctx, c, )"([^"]+)"`), 0
	require.NoError(t, filepath.WalkDir("../..", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := os.ReadFile(name)
		for _, m := range actions.FindAllSubmatch(source, -1) {
			require.NotEmpty(t, changeActions[string(m[1])], "changeActions lacks %q of %s", m[1], name)
			found++
		}
		return err
	}))
	require.NotZero(t, found)
}

func TestTranslationsShowAllArguments(t *testing.T) {
	verbs := regexp.MustCompile(`%[.\d]*[a-z]`)
	for key := range kit.ChineseTexts() {
		var args []any
		for i, verb := range verbs.FindAllString(key, -1) {
			switch verb[len(verb)-1] {
			case 'd':
				args = append(args, 7000+i)
			case 'f':
				args = append(args, float64(7000+i))
			default:
				args = append(args, strconv.Itoa(7000+i))
			}
		}
		got := kit.Chinese.T(kit.Phrase(key), args...)
		require.NotContains(t, got, "%!")
		for _, arg := range args {
			require.Contains(t, got, fmt.Sprint(arg))
		}
	}
}

func TestBrowserChoosesTheLanguage(t *testing.T) {
	for wish, want := range map[string]kit.Language{
		"": kit.English, "de": kit.English, "zh-CN,zh;q=0.9,en;q=0.8": kit.Chinese, "en-US,zh;q=0.5": kit.English, "fr, en;q=0.2, ZH-tw;q=0.4": kit.Chinese, "zh;q=0": kit.English,
	} {
		require.Equal(t, want, kit.LanguageOf(&http.Request{Header: http.Header{"Accept-Language": {wish}}}), wish)
	}
}
