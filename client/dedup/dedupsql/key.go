package dedupsql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/client/sqldb"
)

// maxKeyLength is the width of the key column, work.
const maxKeyLength = 255

func hashedKey(work string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(work))) }

// rowKey returns the primary key of the row for work. It is a hash of work if the column cannot store work exactly: if work is too long, is
// not valid text, or, with MySQL, ends in a space, which MySQL ignores in comparisons.
func (s *Store) rowKey(ctx context.Context, on sqldb.Runner, work string) (string, error) {
	switch {
	case len(work) > maxKeyLength || strings.ContainsRune(work, 0) || !utf8.ValidString(work):
		return hashedKey(work), nil
	case s.d != sqldb.MySQL || !strings.HasSuffix(work, " "):
		return work, nil
	}
	found := ""
	err := s.d.Query(ctx, on, func(scan func(...any) error) error { return scan(&found) }, "SELECT work FROM "+s.table+" WHERE work = ?", work)
	if err == nil && found == work {
		err = s.moveToHashedKey(ctx, on, found)
	}
	return hashedKey(work), err
}

// moveToHashedKey moves a MySQL row whose key ends in spaces, as earlier versions wrote it, to the hash of that key. Otherwise the row would collide
// with the key without the spaces. found is the key of the row that a lookup returned. If found has no trailing space, MySQL has replaced
// characters in the key, and moveToHashedKey fails.
func (s *Store) moveToHashedKey(ctx context.Context, on sqldb.Runner, found string) error {
	if !strings.HasSuffix(found, " ") {
		return fmt.Errorf("table %s does not keep the key as it is: connect with charset=utf8mb4", s.table)
	}
	const exactly = " FROM {t} WHERE work = ? AND CONCAT(work, '.') = ?"
	_, err := s.exec(ctx, on, "INSERT IGNORE INTO {t} (work, holder, until) SELECT ?, holder, until"+exactly, hashedKey(found), found, found+".")
	if err == nil {
		_, err = s.exec(ctx, on, "DELETE"+exactly, found, found+".")
	}
	return err
}
