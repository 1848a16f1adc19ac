package dedupsql

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/client/dedup"
)

// leaseOwnerPrefix returns "HASH@" for the ID of a lease's owner. A leased row has this prefix in its holder column, followed by the
// lease duration in ms. The ID is hashed because the column is short and may ignore case. Earlier releases wrote only the unhashed ID.
func leaseOwnerPrefix(holder string) string {
	sum := sha256.Sum256([]byte(holder))
	return hex.EncodeToString(sum[:16]) + "@"
}

// dedupRow is one row of the deduplication table, with the database's time at which the row was read.
type dedupRow struct {
	key, holder string
	until, now  int64 // expiry of the row and time of the read, in ms since 1970
}

func (s *Store) readRow(ctx context.Context, key string) (r dedupRow, found bool, err error) {
	err = s.d.QueryCommitted(ctx, s.db, func(scan func(...any) error) error { found = true; return scan(&r.key, &r.holder, &r.until, &r.now) },
		"SELECT work, holder, until, {now} FROM "+s.table+" WHERE work = ?", key)
	return r, found, err
}

// isLeasedTo reports whether the row is leased to the owner with the ID holder. The row may store the ID hashed or, if an earlier release
// wrote the row, unhashed.
func (r dedupRow) isLeasedTo(holder string) bool {
	return strings.HasPrefix(r.holder, leaseOwnerPrefix(holder)) || r.holder == holder && holder != handledMarker
}

// compareAndSwap sets the columns holder (the lease's owner) and until (the expiry) of row r, unless the row has changed since it was read.
// It reports whether the row now has the new values.
func (s *Store) compareAndSwap(ctx context.Context, r dedupRow, holder string, until int64) (bool, error) {
	if holder == r.holder && until == r.until {
		return true, nil // MySQL would report 0 affected rows for an update that changes nothing
	}
	n, err := s.exec(ctx, s.db, "UPDATE {t} SET holder = ?, until = ? WHERE work = ? AND holder = ? AND until = ?", holder, until, r.key, r.holder, r.until)
	return n > 0, err
}

// maxClaimAttempts is how often Claim tries to lease a row that other processes keep changing, before it returns dedup.Taken.
const maxClaimAttempts = 10

// Claim implements dedup.Store.
func (s *Store) Claim(ctx context.Context, work, holder string, lease time.Duration) (dedup.State, error) {
	// The error of this cleanup is ignored: if the database is failing, the statements that take the lease fail too.
	_ = s.deleteExpiredIfDue(ctx, s.db)
	key, err := s.rowKey(ctx, s.db, work)
	ms := max(lease.Milliseconds(), 1)
	for try := 0; try < maxClaimAttempts && err == nil; try++ {
		var state dedup.State
		var decided bool
		if state, decided, err = s.tryClaim(ctx, key, holder, ms); decided && err == nil {
			return state, nil
		}
	}
	return dedup.Taken, err
}

// tryClaim makes one attempt to lease a row for ms milliseconds. decided is false if the attempt must be repeated, for example because the
// row has changed between two statements.
func (s *Store) tryClaim(ctx context.Context, key, holder string, ms int64) (state dedup.State, decided bool, err error) {
	ours := leaseOwnerPrefix(holder) + strconv.FormatInt(ms, 10)
	n, err := s.exec(ctx, s.db, "{insert new} {t} (work, holder, until) VALUES (?, ?, {now} + ?) {or leave}", key, ours, ms)
	if err != nil || n > 0 {
		return dedup.Mine, true, err
	}
	r, found, err := s.readRow(ctx, key)
	switch {
	case err != nil || !found:
		return dedup.Taken, false, err
	case r.key != key:
		return dedup.Taken, false, s.replaceRowKeyWithHash(ctx, s.db, r.key)
	case r.until <= r.now || r.isLeasedTo(holder):
		decided, err = s.compareAndSwap(ctx, r, ours, r.now+ms)
		return dedup.Mine, decided, err
	case r.holder == handledMarker:
		return dedup.Done, true, nil
	}
	return dedup.Taken, true, s.shortenLeaseAfterClockRewind(ctx, r)
}

// shortenLeaseAfterClockRewind handles a database clock that was set back. If a lease has more time left than its full duration, the lease
// is shortened to end one duration from now. Otherwise the lease of a dead process would block the message until the clock catches up, and
// the message could use up its delivery attempts meanwhile.
func (s *Store) shortenLeaseAfterClockRewind(ctx context.Context, r dedupRow) (err error) {
	_, length, _ := strings.Cut(r.holder, "@")
	if ms, _ := strconv.ParseInt(length, 10, 64); ms > 0 && r.until > r.now+ms { // ms is 0 if the row stores no lease duration
		_, err = s.exec(ctx, s.db, "UPDATE {t} SET until = {now} + ? WHERE work = ? AND holder = ? AND until = ?", ms, r.key, r.holder, r.until)
	}
	return err
}

// Release implements dedup.Store.
func (s *Store) Release(ctx context.Context, work, holder string) error {
	key, err := s.rowKey(ctx, s.db, work)
	if err != nil {
		return err
	}
	r, found, err := s.readRow(ctx, key)
	if err == nil && found && r.isLeasedTo(holder) {
		_, err = s.exec(ctx, s.db, "DELETE FROM {t} WHERE work = ? AND holder = ?", key, r.holder)
	}
	return err
}
