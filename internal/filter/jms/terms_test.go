package jms

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These functions write terms as the client does.

func tuple(operator string, operands ...any) string {
	term := "{'" + operator + "'"
	for _, operand := range operands {
		term += "," + fmt.Sprint(operand)
	}
	return term + "}"
}

func binary(text string) string {
	return `<<"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `">>`
}

func ident(name string) string { return tuple("ident", binary(name)) }

func compiled(t testing.TB, term string) *Selector {
	t.Helper()
	s, err := Compile(term + ".")
	require.NoError(t, err)
	return s
}
