package daemon

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Limits of an outline. Aliases can make a small file expand without end.
const (
	maxElements = 1 << 18
	maxDepth    = 16
)

// Element is a value of a YAML file, with aliases and merge keys resolved.
type Element struct {
	Line     int
	Key      string // in a mapping
	Text     string // of a scalar, as it is written: 007 stays 007. Empty for null
	Typed    bool   // YAML reads the scalar as a number, a boolean or a date
	Mapping  bool
	List     bool
	Children []Element
}

// ReadOutline reads the text of a YAML or JSON file for a caller that reports on each line. Errors quote nothing from the file, which may
// contain secrets.
func ReadOutline(text string) (Element, error) {
	content, err := decodeText([]byte(text))
	if err != nil {
		return Element{}, err
	}
	root, err := parseDocument(content, func(err error) error { return explainUnquoted(content, err) })
	if err != nil {
		return Element{}, err
	}
	budget := maxElements
	return outline(root, 0, &budget)
}

// explainUnquoted is explainYAML without the text of the line.
func explainUnquoted(content string, err error) error {
	for i, line := range strings.Split(content, "\n") {
		for _, slip := range yamlSlips {
			if slip.pattern.MatchString(line) {
				return fmt.Errorf("line %d %s", i+1, slip.advice)
			}
		}
	}
	const advice = "check the indentation, and put values with punctuation in quotes"
	if said := strings.TrimPrefix(err.Error(), "yaml: "); !strings.Contains(said, "anchor") { // that message has the value
		return fmt.Errorf("is not valid YAML (%s): %s", said, advice)
	}
	return errors.New("is not valid YAML (a value begins with *): " + advice)
}

func outline(n *yaml.Node, depth int, budget *int) (Element, error) {
	e := Element{Line: n.Line}
	if *budget--; *budget < 0 || depth > maxDepth {
		return e, fmt.Errorf("line %d: the file has more than %d values or %d levels", n.Line, maxElements, maxDepth)
	}
	switch n = anchored(n); {
	case n.Kind == yaml.MappingNode:
		e.Mapping = true
		err := e.addEntries(n, depth, budget)
		return e, err
	case n.Kind == yaml.SequenceNode:
		e.List = true
		for _, item := range n.Content {
			child, err := outline(item, depth+1, budget)
			if err != nil {
				return e, err
			}
			e.Children = append(e.Children, child)
		}
	case n.Tag != "!!null":
		e.Text, e.Typed = n.Value, n.Tag != "!!str"
	}
	return e, nil
}

// addEntries adds the entries of a mapping, and then those of its merge keys that the mapping does not set itself.
func (e *Element) addEntries(n *yaml.Node, depth int, budget *int) error {
	var merged []Element
	for entry := range slices.Chunk(n.Content, 2) {
		child, err := outline(entry[1], depth+1, budget)
		switch child.Line, child.Key = entry[0].Line, entry[0].Value; {
		case err != nil:
			return err
		case entry[0].Tag != "!!merge":
			e.Children = append(e.Children, child)
		case child.List:
			for _, mapping := range child.Children {
				merged = append(merged, mapping.Children...)
			}
		default:
			merged = append(merged, child.Children...)
		}
	}
	if len(merged) == 0 {
		return nil
	}
	has := map[string]bool{}
	for _, child := range e.Children {
		has[child.Key] = true
	}
	for _, child := range merged {
		if !has[child.Key] {
			e.Children, has[child.Key] = append(e.Children, child), true
		}
	}
	return nil
}
