package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// WriteDocument returns the JSON form of a value as YAML, with the fields in their order. [ReadDocument] reads the same value from it.
func WriteDocument(value any) (string, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(escapeUnprintable(string(text))), &document); err != nil {
		return "", err
	}
	restyle(&document)
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err = errors.Join(encoder.Encode(&document), encoder.Close())
	return escapeUnprintable(out.String()), err
}

// restyle replaces the brackets and quotes of JSON with the usual style of YAML.
func restyle(n *yaml.Node) {
	switch n.Style = 0; {
	case n.Kind == yaml.SequenceNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.ScalarNode:
		n.Style = yaml.FlowStyle
	case strings.ContainsFunc(n.Value, unprintable) || hasPlaceholder(n.Value) || strings.TrimSpace(n.Value) != n.Value:
		n.Style = yaml.DoubleQuotedStyle | yaml.TaggedStyle // the reader takes a text with the tag !!str as it is
	}
	for _, child := range n.Content {
		restyle(child)
	}
}

func unprintable(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }

// escapeUnprintable escapes what a terminal hides and the reader would replace. Such characters must stand in double quotes.
func escapeUnprintable(text string) string {
	var out strings.Builder
	for _, r := range text {
		if r != '\n' && unprintable(r) {
			fmt.Fprintf(&out, `\U%08X`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}
