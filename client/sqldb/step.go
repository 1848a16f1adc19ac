package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	createTable = regexp.MustCompile(`(?is)^\s*CREATE\s+TABLE\s+([^\s(]+)\s*\((.*)\)`)
	addition    = regexp.MustCompile(`(?i)^\s*(CREATE|ALTER\s+TABLE\s+\S+\s+ADD)\s[^,]*$`)
	insertion   = regexp.MustCompile(`(?i)^\s*INSERT\s`)
	constraint  = regexp.MustCompile(`(?i)^(PRIMARY|UNIQUE|FOREIGN|CHECK|CONSTRAINT|KEY|INDEX|FULLTEXT|SPATIAL|EXCLUDE)$`)
	nested      = regexp.MustCompile(`'[^']*'|\([^()']*\)`)
)

// step runs one migration step, unless it turns out to have been applied without being recorded.
func (m *migration) step(ctx context.Context, c *sql.Conn, statement string) error {
	err := m.try(ctx, c, statement)
	switch {
	case standsAlone.is(err):
		return betweenTransactions(ctx, c, statement)
	case m.adopt && duplicateKey.is(err) && insertion.MatchString(statement):
		return nil
	case !exists.is(err), !single(statement), m.begun && !m.adopt:
		return err
	}
	if table := createTable.FindStringSubmatch(statement); table != nil {
		if other := run(ctx, c, "SELECT "+columns(table[2])+" FROM "+table[1]+" WHERE 0 = 1"); other != nil {
			return fmt.Errorf("%w, and is another table: %w", err, other)
		}
		return nil
	}
	if addition.MatchString(outermost(statement)) {
		return nil
	}
	return err
}

// try runs a statement so that the transaction can go on if it fails.
func (m *migration) try(ctx context.Context, c *sql.Conn, statement string) error {
	if m.d != Postgres {
		return run(ctx, c, statement)
	}
	err := run(ctx, c, "SAVEPOINT metaq_step", statement)
	if err == nil {
		return nil
	}
	if failed := run(ctx, c, "ROLLBACK TO SAVEPOINT metaq_step"); failed != nil {
		return errors.Join(err, failed)
	}
	return err
}

// columns lists the columns in the definition of a table.
func columns(definition string) string {
	var names []string
	for part := range strings.SplitSeq(outermost(definition), ",") {
		if words := strings.Fields(part); len(words) > 0 && !constraint.MatchString(words[0]) {
			names = append(names, words[0])
		}
	}
	return strings.Join(names, ", ")
}

// outermost returns a statement without its parenthesized and quoted parts.
func outermost(text string) string {
	for nested.MatchString(text) {
		text = nested.ReplaceAllString(text, " ")
	}
	return text
}
