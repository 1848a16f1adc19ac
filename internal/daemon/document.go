package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/metaqio/metaq/internal/base/units"
)

// ReadDocument reads the text of a YAML or JSON file into a struct of strings, integers, booleans, pointers, slices and structs. Keys are the fields' JSON
// names, in any case and with "-", "_" or nothing between the words. Whatever would be dropped or guessed is an error that names its line.
func ReadDocument(text string, into any) error {
	content, err := decodeText([]byte(text))
	if err != nil {
		return err
	}
	root, err := parseDocument(oddSpaces.Replace(content), func(err error) error { return explainYAML(content, err) })
	if err != nil {
		return err
	}
	return decodeNode(root, "the file", reflect.ValueOf(into).Elem())
}

// parseDocument returns the only document of a YAML or JSON text. explain rewords a syntax error.
func parseDocument(content string, explain func(error) error) (root *yaml.Node, _ error) {
	for decoder := yaml.NewDecoder(strings.NewReader(jsonAsYAML(content))); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, errors.New("is empty")
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, explain(err)
		case document.Content[0].Tag == "!!null":
		case root != nil:
			return nil, fmt.Errorf("line %d: a second document begins: keep one", document.Line)
		default:
			root = document.Content[0]
		}
	}
}

var (
	slashComment = regexp.MustCompile(`(?m)^[ \t]*//.*$`)
	jsonEscape   = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\.`)
)

// jsonAsYAML rewrites what YAML parsers refuse in JSON: lines of comments, escaped slashes and surrogate pairs. Other text stays as it is.
func jsonAsYAML(content string) string {
	bare := slashComment.ReplaceAllString(content, "")
	if !json.Valid([]byte(bare)) {
		return content
	}
	return jsonEscape.ReplaceAllStringFunc(bare, func(escape string) string {
		if len(escape) > 2 || escape == `\/` {
			_ = json.Unmarshal([]byte(`"`+escape+`"`), &escape) // it is valid
		}
		return escape
	})
}

// wholeNumber leaves out what is ambiguous: 010, 1.000 and 1,000.
var wholeNumber = regexp.MustCompile(`^(0|[1-9][\d_]*)(\.0)?$`)

var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func decodeNode(n *yaml.Node, name string, v reflect.Value) error {
	wrong := func(what string) error { return fmt.Errorf("line %d: %s %s", n.Line, name, what) }
	switch n = anchored(n); {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return decodeNode(n, name, v.Elem())
	case v.Kind() == reflect.Struct && n.Kind == yaml.MappingNode:
		return decodeFields(n, v)
	case v.Kind() == reflect.Struct:
		return wrong(`needs lines of "name: value"`)
	case v.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
		for i, item := range n.Content {
			if err := decodeNode(item, "an item of "+name, v.Index(i)); err != nil {
				return err
			}
		}
	case v.Kind() == reflect.Slice:
		return wrong(`needs a list: begin each item with "- ", or write [] for none`)
	case n.Kind != yaml.ScalarNode:
		return wrong("needs a single value: put it in quotes if it begins with a bracket")
	case n.Tag == "!!null":
		return wrong("has no value: give it one, or remove the line")
	case strings.ContainsRune(n.Value, utf8.RuneError):
		return wrong("is not UTF-8: save the file in that encoding")
	case strings.Contains(n.Value, "${") || strings.Contains(n.Value, "{{"):
		return wrong("has a placeholder that nobody filled in")
	case v.Kind() == reflect.String:
		v.SetString(strings.TrimSpace(n.Value))
	case v.Kind() == reflect.Bool:
		value, known := booleans[strings.ToLower(strings.TrimSpace(n.Value))]
		if !known {
			return wrong(fmt.Sprintf("is %q: write true or false", n.Value))
		}
		v.SetBool(value)
	default:
		digits := wholeNumber.FindStringSubmatch(strings.TrimSpace(n.Value))
		if digits == nil {
			return wrong(fmt.Sprintf("is %q: write a whole number without separators, like 10000", n.Value))
		}
		number, err := strconv.ParseInt(strings.ReplaceAll(digits[1], "_", ""), 10, v.Type().Bits())
		if err != nil {
			return wrong("is too large")
		}
		v.SetInt(number)
	}
	return nil
}

func decodeFields(n *yaml.Node, v reflect.Value) error {
	var names []string
	for field := range v.Type().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	bare, lines := strings.NewReplacer("-", "", "_", "").Replace, map[int]int{}
	for entry := range slices.Chunk(n.Content, 2) {
		key := entry[0]
		i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(bare(name), bare(key.Value)) })
		if i < 0 {
			return fmt.Errorf("line %d: %q is not known here; possible are %s", key.Line, key.Value, strings.Join(names, ", "))
		}
		if first, twice := lines[i]; twice {
			return fmt.Errorf("line %d: %s is set in line %d already", key.Line, key.Value, first)
		}
		lines[i] = key.Line
		if err := decodeNode(inFieldUnit(anchored(entry[1]), names[i]), key.Value, v.Field(i)); err != nil {
			return err
		}
	}
	return nil
}

// inFieldUnit converts a value like 30d or 1MiB to the unit in the name of its field. Any other node is returned as it is.
func inFieldUnit(n *yaml.Node, field string) *yaml.Node {
	parse := units.FieldParser(field)
	if parse == nil || n.Kind != yaml.ScalarNode || n.Tag != "!!str" || !units.HasUnit(n.Value) {
		return n
	}
	count, err := parse(n.Value)
	if err != nil {
		return n
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Line: n.Line, Value: strconv.FormatInt(count, 10)}
}
