package daemon

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

const (
	// maxAliasBytes bounds what the aliases of a file may repeat. A few bytes of aliases can stand for gigabytes.
	maxAliasBytes = 64 << 20
	// nodeBytes is what a value counts besides its text.
	nodeBytes = 64
)

// aliasCounter measures what the aliases of a file's documents repeat, in time that grows only with the file.
type aliasCounter struct {
	repeated int64
	sizes    map[*yaml.Node]int64 // of nodes with an anchor
}

// check refuses a document whose aliases exceed the limit.
func (a *aliasCounter) check(document *yaml.Node) error {
	if a.sizes == nil {
		a.sizes = map[*yaml.Node]int64{}
	}
	_, err := a.measure(document)
	return err
}

func (a *aliasCounter) measure(n *yaml.Node) (int64, error) {
	if n.Alias != nil {
		size, complete := a.sizes[n.Alias]
		if !complete {
			return 0, fmt.Errorf("line %d: the alias *%.100s is nested in the value that it repeats", n.Line, n.Value)
		}
		if a.repeated += size; a.repeated > maxAliasBytes {
			return 0, fmt.Errorf("line %d: aliases like *%.100s repeat more than %d MiB, which is the limit: use fewer", n.Line, n.Value, maxAliasBytes>>20)
		}
		return size, nil
	}
	size := int64(nodeBytes + len(n.Value))
	for _, child := range n.Content {
		more, err := a.measure(child)
		if err != nil {
			return 0, err
		}
		size += more
	}
	if n.Anchor != "" {
		a.sizes[n] = size
	}
	return size, nil
}
