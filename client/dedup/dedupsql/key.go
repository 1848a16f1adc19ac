package dedupsql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/metaqio/metaq/client/sqldb"
)

// maxKeyLength is the width of the table's primary key column, which is named "work".
const maxKeyLength = 255

func hashedKey(work string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(work))) }

// rowKey returns the primary key of the row for the deduplication record named work. The key is normally that name. It is a hash of the
// name if the column cannot store the name exactly: if the name is too long, is not valid text, or, with MySQL, ends in a space. MySQL
// ignores trailing spaces in comparisons.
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
		err = s.replaceRowKeyWithHash(ctx, on, found)
	}
	return hashedKey(work), err
}

// replaceRowKeyWithHash replaces the primary key of a MySQL row with the hash of that key. It repairs rows of earlier releases whose key
// ends in spaces: MySQL ignores trailing spaces, so "a " would collide with "a".
//
// found is the row's key as a query has returned it. If found has no trailing space, the key was mismatched because the connection's
// character set replaced characters in it, and replaceRowKeyWithHash returns an error.
func (s *Store) replaceRowKeyWithHash(ctx context.Context, on sqldb.Runner, found string) error {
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
