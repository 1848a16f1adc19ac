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
	createTablePattern           = regexp.MustCompile(`(?is)^\s*CREATE\s+TABLE\s+([^\s(]+)\s*\((.*)\)`)
	singleObjectDDLPattern       = regexp.MustCompile(`(?i)^\s*(CREATE|ALTER\s+TABLE\s+\S+\s+ADD)\s[^,]*$`)
	insertPattern                = regexp.MustCompile(`(?i)^\s*INSERT\s`)
	constraintKeywordPattern     = regexp.MustCompile(`(?i)^(PRIMARY|UNIQUE|FOREIGN|CHECK|CONSTRAINT|KEY|INDEX|FULLTEXT|SPATIAL|EXCLUDE)$`)
	quotedOrParenthesizedPattern = regexp.MustCompile(`'[^']*'|\([^()']*\)`)
)

// applyStep runs the statement of one migration step. If the statement fails only because an interrupted migration or an administrator has
// already created its object, the step counts as applied.
func (m *migration) applyStep(ctx context.Context, c *sql.Conn, statement string) error {
	err := m.execWithoutAbortingTx(ctx, c, statement)
	switch {
	case notAllowedInTxError.matches(err):
		return runOutsideTransaction(ctx, c, statement)
	case m.adopt && duplicateKeyError.matches(err) && insertPattern.MatchString(statement):
		return nil
	case !alreadyExistsError.matches(err), !isSingleStatement(statement), m.appliedStep && !m.adopt:
		return err
	}
	if table := createTablePattern.FindStringSubmatch(statement); table != nil {
		if other := execStatements(ctx, c, "SELECT "+columnNames(table[2])+" FROM "+table[1]+" WHERE 0 = 1"); other != nil {
			return fmt.Errorf("%w, and is another table: %w", err, other)
		}
		return nil
	}
	if singleObjectDDLPattern.MatchString(stripQuotedAndParenthesized(statement)) {
		return nil
	}
	return err
}

// execWithoutAbortingTx runs a statement so that the transaction can continue if the statement fails. PostgreSQL needs a savepoint for
// that.
func (m *migration) execWithoutAbortingTx(ctx context.Context, c *sql.Conn, statement string) error {
	if m.d != Postgres {
		return execStatements(ctx, c, statement)
	}
	err := execStatements(ctx, c, "SAVEPOINT metaq_step", statement)
	if err == nil {
		return nil
	}
	if failed := execStatements(ctx, c, "ROLLBACK TO SAVEPOINT metaq_step"); failed != nil {
		return errors.Join(err, failed)
	}
	return err
}

// columnNames returns the comma-separated names of the columns in the body of a CREATE TABLE statement.
func columnNames(definition string) string {
	var names []string
	for part := range strings.SplitSeq(stripQuotedAndParenthesized(definition), ",") {
		if words := strings.Fields(part); len(words) > 0 && !constraintKeywordPattern.MatchString(words[0]) {
			names = append(names, words[0])
		}
	}
	return strings.Join(names, ", ")
}

// stripQuotedAndParenthesized returns a statement without its parenthesized and quoted parts.
func stripQuotedAndParenthesized(text string) string {
	for quotedOrParenthesizedPattern.MatchString(text) {
		text = quotedOrParenthesizedPattern.ReplaceAllString(text, " ")
	}
	return text
}
