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

// ReadDocument reads the text of a YAML or JSON file into a struct of strings, numbers, booleans, pointers, slices, maps, structs and raw JSON. Keys are the fields'
// JSON names, in any case and with "-", "_" or nothing between the words. Whatever would be dropped or guessed is an error that names its line.
func ReadDocument(text string, into any) error {
	content, err := decodeText([]byte(text))
	if err != nil {
		return err
	}
	root, err := parseDocument(unusualSpaces.Replace(content), func(err error) error { return explainYAML(content, err) })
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
			return root, new(aliasCounter).check(root)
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

var (
	// wholeNumber leaves out what is ambiguous: 010, 1.000 and 1,000.
	wholeNumber   = regexp.MustCompile(`^(0|-?[1-9][\d_]*)(\.0)?$`)
	decimalNumber = regexp.MustCompile(`^-?(0|[1-9][\d_]*)(\.\d+)?([eE][-+]?\d+)?$`)
	// dottedThousands is a number like 1.500, whose last zero makes sense only if the dot separates thousands.
	dottedThousands = regexp.MustCompile(`^-?[1-9]\d{0,2}\.\d\d0$`)
)

var booleans = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

func wrongNode(n *yaml.Node, name, what string) error {
	return fmt.Errorf("line %d: %s %s", n.Line, name, what)
}

func decodeNode(n *yaml.Node, name string, v reflect.Value) error {
	switch n = anchored(n); {
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		return decodeAny(n, name, v)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return decodeNode(n, name, v.Elem())
	case v.Kind() == reflect.Struct && n.Kind == yaml.MappingNode:
		return decodeFields(n, v)
	case v.Kind() == reflect.Map && n.Kind == yaml.MappingNode:
		return decodeMap(n, name, v)
	case v.Kind() == reflect.Struct, v.Kind() == reflect.Map:
		return wrongNode(n, name, `needs lines of "name: value"`)
	case v.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
		for i, item := range n.Content {
			if err := decodeNode(item, "an item of "+name, v.Index(i)); err != nil {
				return err
			}
		}
		return nil
	case v.Kind() == reflect.Slice:
		return wrongNode(n, name, `needs a list: begin each item with "- ", or write [] for none`)
	}
	if problem := decodeScalar(n, v); problem != "" {
		return wrongNode(n, name, problem)
	}
	return nil
}

// decodeAny sets a [json.RawMessage] to a value of the type that YAML gives it.
func decodeAny(n *yaml.Node, name string, v reflect.Value) error {
	var value any = new(string)
	switch n.ShortTag() {
	case "!!null":
		v.SetBytes([]byte("null"))
		return nil
	case "!!map":
		value = new(map[string]json.RawMessage)
	case "!!seq":
		value = new([]json.RawMessage)
	case "!!bool":
		value = new(bool)
	case "!!int":
		value = new(int64)
	case "!!float":
		value = new(float64)
	}
	if err := decodeNode(n, name, reflect.ValueOf(value).Elem()); err != nil {
		return err
	}
	text, err := json.Marshal(value)
	v.SetBytes(text)
	return err
}

func hasPlaceholder(text string) bool {
	return strings.Contains(text, "${") || strings.Contains(text, "{{")
}

// decodeScalar sets a string, a boolean or a number, or says what is wrong with the node.
func decodeScalar(n *yaml.Node, v reflect.Value) (problem string) {
	switch text := strings.TrimSpace(n.Value); {
	case n.Kind != yaml.ScalarNode:
		return "needs a single value: put it in quotes if it begins with a bracket"
	case n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str":
		return fmt.Sprintf("has the tag %s, which means nothing here: put the value in quotes if it begins with !", n.Tag)
	case n.Style&yaml.TaggedStyle != 0 && v.Kind() == reflect.String:
		v.SetString(n.Value)
	case n.Tag == "!!null":
		return "has no value: give it one, or remove the line"
	case strings.ContainsRune(text, utf8.RuneError):
		return "is not UTF-8: save the file in that encoding"
	case hasPlaceholder(text):
		return "has a placeholder that nobody filled in"
	case v.Kind() == reflect.String:
		v.SetString(text)
	case v.Kind() == reflect.Bool:
		value, known := booleans[strings.ToLower(text)]
		if !known {
			return fmt.Sprintf("is %q: write true or false", n.Value)
		}
		v.SetBool(value)
	case v.CanFloat():
		number, err := strconv.ParseFloat(strings.ReplaceAll(text, "_", ""), 64)
		if err != nil || !decimalNumber.MatchString(text) || dottedThousands.MatchString(text) {
			return fmt.Sprintf("is %q: write a number without separators or final zeros, like 10000 or 1.5", n.Value)
		}
		v.SetFloat(number)
	default:
		digits := wholeNumber.FindStringSubmatch(text)
		if digits == nil {
			return fmt.Sprintf("is %q: write a whole number without separators, like 10000", n.Value)
		}
		number, err := strconv.ParseInt(strings.ReplaceAll(digits[1], "_", ""), 10, v.Type().Bits())
		if err != nil {
			return "is too large"
		}
		v.SetInt(number)
	}
	return ""
}

// decodeMap reads a map whose keys are strings.
func decodeMap(n *yaml.Node, name string, v reflect.Value) error {
	v.Set(reflect.MakeMap(v.Type()))
	lines := map[string]int{}
	for entry := range slices.Chunk(n.Content, 2) {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if err := decodeNode(entry[0], "a name in "+name, key); err != nil {
			return err
		}
		if first, twice := lines[key.String()]; twice {
			return wrongNode(entry[0], key.String(), fmt.Sprintf("is set in line %d already", first))
		}
		lines[key.String()] = entry[0].Line
		if err := decodeNode(entry[1], key.String(), value); err != nil {
			return err
		}
		v.SetMapIndex(key, value)
	}
	return nil
}

var withoutSeparators = strings.NewReplacer("-", "", "_", "")

func decodeFields(n *yaml.Node, v reflect.Value) error {
	fields := slices.DeleteFunc(reflect.VisibleFields(v.Type()), func(f reflect.StructField) bool { return f.Anonymous })
	var names []string
	for _, field := range fields {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	bare, lines := withoutSeparators.Replace, map[int]int{}
	for entry := range slices.Chunk(n.Content, 2) {
		key := entry[0]
		i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(bare(name), bare(key.Value)) })
		if i < 0 {
			return fmt.Errorf("line %d: %q is not known here; possible are %s", key.Line, key.Value, strings.Join(names, ", "))
		}
		if first, twice := lines[i]; twice {
			return wrongNode(key, key.Value, fmt.Sprintf("is set in line %d already", first))
		}
		lines[i] = key.Line
		field := v.FieldByIndex(fields[i].Index)
		if err := decodeNode(inFieldUnit(anchored(entry[1]), names[i]), key.Value, field); err != nil {
			return err
		}
		if fields[i].Tag.Get("minLength") == "1" && field.IsZero() { // as in the HTTP API: an empty text must not pass for the default
			return wrongNode(key, key.Value, "is empty: give it a value, or remove the line")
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
