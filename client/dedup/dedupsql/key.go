package dedupsql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/client/sqldb"
)

// longest is what the column for keys can have.
const longest = 255

func hashed(work string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(work))) }

// key is the key of the row for some work. A hash stands for what the column cannot tell apart: what is too long, or no text, or ends in a blank,
// which MySQL ignores.
func (s *Store) key(ctx context.Context, on sqldb.Runner, work string) (string, error) {
	switch {
	case len(work) > longest || strings.ContainsRune(work, 0) || !utf8.ValidString(work):
		return hashed(work), nil
	case s.d != sqldb.MySQL || !strings.HasSuffix(work, " "):
		return work, nil
	}
	found := ""
	err := s.d.Query(ctx, on, func(scan func(...any) error) error { return scan(&found) }, "SELECT work FROM "+s.table+" WHERE work = ?", work)
	if err == nil && found == work {
		err = s.rekey(ctx, on, found)
	}
	return hashed(work), err
}

// rekey moves a row of MySQL to its hash that an earlier version has written with blanks at the end of its key. It is in the way of the key without
// them. If a key finds any other row than its own or such a one, MySQL has replaced characters.
func (s *Store) rekey(ctx context.Context, on sqldb.Runner, found string) error {
	if !strings.HasSuffix(found, " ") {
		return fmt.Errorf("table %s does not keep the key as it is: connect with charset=utf8mb4", s.table)
	}
	const exactly = " FROM {t} WHERE work = ? AND CONCAT(work, '.') = ?"
	_, err := s.exec(ctx, on, "INSERT IGNORE INTO {t} (work, holder, until) SELECT ?, holder, until"+exactly, hashed(found), found, found+".")
	if err == nil {
		_, err = s.exec(ctx, on, "DELETE"+exactly, found, found+".")
	}
	return err
}
