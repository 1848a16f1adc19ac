package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/metaqio/metaq/internal/base/bounded"
)

// parseYAML reads all documents of a file. They may be parts or alternatives, so they must not contradict each other.
func parseYAML(content string) (pairs []pair, err error) {
	decoder, seen := yaml.NewDecoder(strings.NewReader(jsonAsYAML(content))), map[string]pair{}
	var aliases aliasCounter
	var names nameCounter
	for {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return pairs, nil
		} else if err != nil {
			return nil, explainYAML(content, err)
		}
		if err := aliases.check(&document); err != nil {
			return nil, err
		}
		if err := names.check(&document); err != nil {
			return nil, explainYAML(content, err)
		}
		more, err := yamlPairs(document.Content[0])
		if err != nil {
			return nil, explainYAML(content, err)
		}
		for _, p := range more {
			if before, twice := seen[p.key]; twice && before.value != p.value {
				return nil, fmt.Errorf("line %d: %s: %q contradicts %q of an earlier document (line %d): keep one of them",
					p.line, p.key, p.value, before.value, before.line)
			}
			seen[p.key] = p
		}
		pairs = append(pairs, more...)
	}
}

// nameCounter counts the names in a file's maps. The library compares each name of a map with each other one, and makes an error of every equal pair.
type nameCounter int

// check refuses too many names, and the first repeated one.
func (c *nameCounter) check(n *yaml.Node) error {
	if n.Kind == yaml.MappingNode {
		*c += nameCounter(len(n.Content) / 2)
		if err := bounded.Check(int(*c), maxConfigSettings, "settings"); err != nil {
			return err
		}
		first := map[string][]*yaml.Node{}
		for entry := range slices.Chunk(n.Content, 2) {
			if earlier, twice := first[entry[0].Value]; twice && earlier[0].Kind == entry[0].Kind {
				return (&yaml.Node{Kind: yaml.MappingNode, Content: slices.Concat(earlier, entry)}).Decode(new(map[string]yaml.Node))
			}
			first[entry[0].Value] = entry
		}
	}
	for _, child := range n.Content {
		if err := c.check(child); err != nil {
			return err
		}
	}
	return nil
}

// yamlPairs reads one document.
func yamlPairs(root *yaml.Node) (pairs []pair, err error) {
	if root.Kind != yaml.MappingNode && root.Tag != "!!null" {
		return nil, fmt.Errorf(`line %d: expected are lines of "name: value"`, root.Line)
	}
	var nodes map[string]yaml.Node
	if err := root.Decode(&nodes); err != nil {
		return nil, err
	}
	if kind, ok := nodes["kind"]; ok && nodes["apiVersion"].Value != "" {
		return nil, fmt.Errorf("line %d: this is a Kubernetes %s: give the configuration file itself", kind.Line, kind.Value)
	}
	lines := map[string]int{}
	for entry := range slices.Chunk(root.Content, 2) {
		lines[entry[0].Value] = entry[0].Line
	}
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		n := nodes[key]
		p := pair{key: key, line: cmp.Or(lines[key], n.Line)}
		value := anchored(&n)
		if p.value, err = yamlText(value); err != nil {
			return nil, fmt.Errorf("line %d: %s: %w", p.line, key, err)
		}
		p.literal = p.value
		switch _, known := lookupForeign(key, nil); {
		case len(value.Content) < 2:
		case value.Kind == yaml.MappingNode && value.Style == yaml.FlowStyle && value.Content[1].Tag == "!!null":
			p.flaw = errors.New("has a placeholder in braces that nobody filled in: write the value itself")
		case value.Kind == yaml.MappingNode && !known && misspelt(key) != "advertise" && byName[key] == nil:
			return nil, fmt.Errorf("line %d: %s: is no setting, and settings are flat: write each by its full name, without a level above it", p.line, key)
		case p.isPath():
			p.flaw = errors.New("is a list or a map; expected is one path")
		}
		pairs = append(pairs, p)
	}
	return pairs, nil
}

// anchored follows an alias.
func anchored(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

// yamlText writes a value as it would stand on the command line: lists with commas, rules as name=value.
func yamlText(n *yaml.Node) (string, error) {
	if n.Kind == yaml.ScalarNode && n.Tag != "!!null" {
		return n.Value, nil
	}
	var parts []string
	for i, c := range n.Content {
		switch c = anchored(c); {
		case n.Kind == yaml.MappingNode && i%2 == 0:
		case c.Kind != yaml.ScalarNode:
			return "", errors.New("is nested; settings are flat, and lists hold plain values")
		case n.Kind == yaml.MappingNode:
			parts = append(parts, n.Content[i-1].Value+"="+c.Value)
		default:
			parts = append(parts, c.Value)
		}
	}
	return strings.Join(parts, ","), nil
}

// yamlSlips are common causes of syntax errors, which the parser reports in its own terms and often at another line.
var yamlSlips = []struct {
	pattern *regexp.Regexp
	advice  string
}{
	{regexp.MustCompile(`^ *\t`), "is indented with a tab: use spaces"},
	{regexp.MustCompile(`^[\w.-]+ *=`), `has "=": write "name: value", or name the file .conf`},
	{regexp.MustCompile(`^[\w-]+(:\S|：)`), "needs a colon and a space behind the name"},
	{regexp.MustCompile(`^[^#]*(` + placeholder.String() + `)`), "has a placeholder that nobody filled in"},
}

// explainYAML adds to an error of the parser the first line that shows a common slip.
func explainYAML(content string, err error) error {
	said := "parse YAML: " + strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "yaml: ")), " ")
	for i, line := range strings.Split(content, "\n") {
		for _, slip := range yamlSlips {
			if slip.pattern.MatchString(line) {
				return fmt.Errorf("line %d: %q %s%s (%s)", i+1, line, slip.advice, lookalike(line), said)
			}
		}
	}
	return errors.New(said)
}
