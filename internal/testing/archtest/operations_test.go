package archtest

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	operationsFile = "testdata/operations.txt"
	leaderPackage  = module + "/internal/leader"
	managePackage  = module + "/internal/usecases/manage"
	refusalPackage = module + "/internal/broker/support/refusal"
)

// TestOperationsBetweenNodesKeepTheirEncoding compares each leader.Op with what the previous release sends and expects. CBOR ignores unknown fields, so
// a renamed field would lose its value during a rolling upgrade, without an error.
func TestOperationsBetweenNodesKeepTheirEncoding(t *testing.T) {
	text, err := os.ReadFile(operationsFile)
	require.NoError(t, err)
	pinned, now := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' }), describeOperations(t)
	if *update {
		pinned = slices.Compact(slices.Sorted(slices.Values(slices.Concat(pinned, now))))
		require.NoError(t, os.WriteFile(operationsFile, []byte(strings.Join(pinned, "\n")+"\n"), 0o666))
	}
	report(t, compareOperations(pinned, now))
}

// compareOperations returns a problem for each line that only one of two lists has.
func compareOperations(pinned, now []string) (problems []string) {
	for _, line := range pinned {
		if !slices.Contains(now, line) {
			problems = append(problems, line+": this was renamed, removed or changed, but nodes of the previous release still use it. "+
				"Restore it; a renamed field keeps its encoding with a tag like `cbor:\"OldName\"`")
		}
	}
	for _, line := range now {
		if !slices.Contains(pinned, line) {
			problems = append(problems, line+": this is missing in "+operationsFile+". Nodes of the previous release ignore a new field and refuse a new "+
				"operation: if the code allows for that, run go test ./internal/testing/archtest -update")
		}
	}
	return problems
}

// describeOperations type-checks the packages that define operations. The frames' own header and refusal are listed under the name "*".
func describeOperations(t *testing.T) []string {
	var sources []pkg
	args := []string{"-export", "-deps"}
	for _, p := range listed {
		if strings.HasPrefix(p.rel, "internal/") && (p.ImportPath == leaderPackage || definesOperations(t, p)) {
			sources, args = append(sources, p), append(args, p.ImportPath)
		}
	}
	compiled, err := goList(args...)
	require.NoError(t, err)
	exports, files := map[string]string{}, token.NewFileSet()
	for _, p := range compiled {
		exports[p.ImportPath] = p.Export
	}
	config := types.Config{Importer: importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })}
	e := encodings{}
	for _, p := range sources {
		var parsed []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			parsed = append(parsed, f)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Instances: map[*ast.Ident]types.Instance{}, Uses: map[*ast.Ident]types.Object{}}
		checked, err := config.Check(p.ImportPath, files, parsed, info)
		require.NoError(t, err)
		require.NoError(t, e.addPackage(parsed, info), p.rel)
		if p.ImportPath == leaderPackage {
			e.add("* header", checked.Scope().Lookup("request").Type(), nil)
		}
	}
	refusal, err := config.Importer.Import(refusalPackage)
	require.NoError(t, err)
	e.add("* refusal", refusal.Scope().Lookup("Error").Type(), nil)
	return slices.Sorted(maps.Keys(e))
}

// definesOperations saves compiling the packages that only call operations.
func definesOperations(t *testing.T, p pkg) bool {
	return slices.Contains(p.Imports, leaderPackage) || slices.Contains(p.Imports, managePackage) && slices.ContainsFunc(p.GoFiles, func(name string) bool {
		src, err := os.ReadFile(filepath.Join(p.Dir, name))
		require.NoError(t, err)
		manage := path.Base(managePackage)
		return strings.Contains(string(src), manage+".Define") || strings.Contains(string(src), manage+".Declare")
	})
}

// encodings has a line for each value on the wire: the operation, the path to the value, and its kind.
type encodings map[string]bool

// addPackage adds the operations of a package, which are its variables. The question of a callback belongs to the operation that the same function uses.
func (e encodings) addPackage(files []*ast.File, info *types.Info) error {
	names := map[types.Object]string{}
	for _, v := range info.InitOrder {
		if args := operationTypes(v.Lhs[0].Type()); args != nil {
			name := operationName(v.Rhs, info)
			if name == "" {
				return fmt.Errorf("the name of the operation %s is no constant", v.Lhs[0].Name())
			}
			names[v.Lhs[0]] = name
			e.add(name+" in", args.At(0), nil)
			e.add(name+" out", args.At(1), nil)
		}
	}
	for _, f := range files {
		for _, d := range f.Decls {
			var callback *types.TypeList
			used := map[string]bool{}
			for n := range ast.Preorder(d) {
				if id, ok := n.(*ast.Ident); ok && info.Uses[id] != nil {
					if isDeclared(info.Uses[id], leaderPackage, "NewCallback") {
						callback = info.Instances[id].TypeArgs
					} else if name := names[info.Uses[id]]; name != "" {
						used[name] = true
					}
				}
			}
			if callback == nil {
				continue
			}
			if len(used) == 0 {
				return fmt.Errorf("a callback for %s has no operation: call leader.NewCallback in the function that uses the operation", callback.At(0))
			}
			for name := range used {
				e.add(name+" question", callback.At(0), nil)
				e.add(name+" answer", callback.At(1), nil)
			}
		}
	}
	return nil
}

func isDeclared(o types.Object, pkg, name string) bool {
	return o != nil && o.Pkg() != nil && o.Pkg().Path() == pkg && o.Name() == name
}

// operationTypes are those of input and result, if t is a leader.Op or a struct around one, such as manage.Op; else nil.
func operationTypes(t types.Type) *types.TypeList {
	named, ok := t.(*types.Named)
	if !ok {
		return nil
	}
	if isDeclared(named.Obj(), leaderPackage, "Op") {
		return named.TypeArgs()
	}
	if s, ok := named.Underlying().(*types.Struct); ok && s.NumFields() == 1 {
		return operationTypes(s.Field(0).Type())
	}
	return nil
}

// operationName is the field Name of a literal, or the first argument of a call; empty unless that is a constant.
func operationName(definition ast.Expr, info *types.Info) string {
	var name ast.Expr
	switch d := definition.(type) {
	case *ast.CompositeLit:
		for _, element := range d.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Name" {
				name = field.Value
			}
		}
	case *ast.CallExpr:
		if len(d.Args) > 0 {
			name = d.Args[0]
		}
	}
	if value := info.Types[name].Value; value != nil && value.Kind() == constant.String {
		return constant.StringVal(value)
	}
	return ""
}

// add describes a type as package cbor encodes it. Pointers and the names of types are not encoded. outer has the types around this one.
func (e encodings) add(at string, t types.Type, outer []types.Type) {
	t = indirect(t)
	if i := slices.IndexFunc(outer, func(o types.Type) bool { return types.Identical(o, t) }); i >= 0 {
		e[fmt.Sprintf("%s recursive-%d", at, len(outer)-i)] = true
		return
	}
	outer = append(outer, t)
	kind := ownEncoding(t)
	if kind == "" {
		kind = e.addParts(at, t, outer)
	}
	e[at+" "+kind] = true
}

// addParts adds the elements or fields of a type, and returns its kind.
func (e encodings) addParts(at string, t types.Type, outer []types.Type) (kind string) {
	switch t := t.Underlying().(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.Map:
		e.add(at+"{key}", t.Key(), outer)
		e.add(at+"{}", t.Elem(), outer)
		return "map"
	case *types.Struct:
		for name, field := range encodedFields(t) {
			e.add(at+"."+name, field, outer)
		}
		return "struct"
	case interface{ Elem() types.Type }:
		if array, ok := t.(*types.Array); ok {
			kind = fmt.Sprint("-", array.Len())
		}
		if types.Identical(t.Elem().Underlying(), types.Typ[types.Byte]) {
			return "bytes" + kind
		}
		e.add(at+"[]", t.Elem(), outer)
		return "array" + kind
	}
	return "any"
}

func indirect(t types.Type) types.Type {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		return indirect(p.Elem())
	}
	return types.Unalias(t)
}

// ownEncoding is the kind of a type that encodes itself; empty for others.
func ownEncoding(t types.Type) string {
	switch methods := types.NewMethodSet(types.NewPointer(t)); {
	case t.String() == "time.Time":
		return "time"
	case methods.Lookup(nil, "MarshalCBOR") != nil:
		return "custom"
	case methods.Lookup(nil, "MarshalBinary") != nil:
		return "binary"
	}
	return ""
}

// encodedFields names the fields of a struct by their cbor or json tags. Embedded structs are flattened, and an outer field hides an embedded one.
func encodedFields(s *types.Struct) map[string]types.Type {
	own, promoted := map[string]types.Type{}, map[string]types.Type{}
	for i := range s.NumFields() {
		f, tags := s.Field(i), reflect.StructTag(s.Tag(i))
		tag := cmp.Or(tags.Get("cbor"), tags.Get("json"))
		name, options, _ := strings.Cut(tag, ",")
		switch embedded, isStruct := indirect(f.Type()).Underlying().(*types.Struct); {
		case tag == "-":
		case strings.Contains(options, "toarray") || strings.Contains(options, "keyasint"):
			own[tag] = f.Type()
		case f.Embedded() && isStruct && name == "":
			maps.Copy(promoted, encodedFields(embedded))
		case f.Exported() || f.Embedded() && isStruct:
			own[cmp.Or(name, f.Name())] = f.Type()
		}
	}
	maps.Copy(promoted, own)
	return promoted
}

func TestOperationsRule(t *testing.T) {
	describe := func(source string) []string {
		files := token.NewFileSet()
		f, err := parser.ParseFile(files, "", "package p;"+source, 0)
		require.NoError(t, err)
		p, err := new(types.Config).Check("p", files, []*ast.File{f}, nil)
		require.NoError(t, err)
		e := encodings{}
		e.add("op in", p.Scope().Lookup("T").Type(), nil)
		return slices.Sorted(maps.Keys(e))
	}
	pinned := describe("type T struct { Queue int32; Next *T; Keys map[string][]byte }")
	require.Equal(t, []string{
		"op in struct", "op in.Keys map", "op in.Keys{key} string", "op in.Keys{} bytes", "op in.Next recursive-1", "op in.Queue int32",
	}, pinned)
	const rest = "; Next *T; Keys map[string][]byte }"
	for _, same := range []string{
		"type T struct { ID int32 `cbor:\"Queue\" json:\"id\"`", "type id int32; type T struct { Queue id; private int; Local int `json:\"-\"`",
		"type part struct { Queue int32; Keys bool }; type T struct { part",
	} {
		require.Empty(t, compareOperations(pinned, describe(same+rest)), same)
	}
	for _, changed := range []string{"type T struct { ID int32", "type T struct { Queue int32 `json:\"queue\"`", "type T struct { Queue string"} {
		problems := compareOperations(pinned, describe(changed+rest))
		require.Len(t, problems, 2, changed)
		require.Contains(t, problems[0], "op in.Queue int32: this was renamed, removed or changed")
		require.Contains(t, problems[1], "this is missing in "+operationsFile)
	}
}
