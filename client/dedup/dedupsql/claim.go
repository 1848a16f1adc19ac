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

// ownerPrefix returns the start of the holder column for a claim; the lease length in ms follows. It is a hash, because the column is
// short and may ignore case. Earlier versions wrote the plain owner and no length.
func ownerPrefix(holder string) string {
	sum := sha256.Sum256([]byte(holder))
	return hex.EncodeToString(sum[:16]) + "@"
}

// row is what the table has of some work, and the time at which it was read.
type row struct {
	key, holder string
	until, now  int64 // ms since 1970
}

func (s *Store) read(ctx context.Context, key string) (r row, there bool, err error) {
	err = s.d.QueryCommitted(ctx, s.db, func(scan func(...any) error) error { there = true; return scan(&r.key, &r.holder, &r.until, &r.now) },
		"SELECT work, holder, until, {now} FROM "+s.table+" WHERE work = ?", key)
	return r, there, err
}

// ownedBy reports whether the row is a claim of the given owner.
func (r row) ownedBy(holder string) bool {
	return strings.HasPrefix(r.holder, ownerPrefix(holder)) || r.holder == holder && holder != done
}

// swap sets a row's owner and expiry, unless the row has changed since it was read.
func (s *Store) swap(ctx context.Context, r row, holder string, until int64) (bool, error) {
	if holder == r.holder && until == r.until {
		return true, nil // MySQL does not count a row that was changed to what it was
	}
	n, err := s.exec(ctx, s.db, "UPDATE {t} SET holder = ?, until = ? WHERE work = ? AND holder = ? AND until = ?", holder, until, r.key, r.holder, r.until)
	return n > 0, err
}

// races is how often Claim looks at a row that others keep changing, before it leaves the work to them.
const races = 10

// Claim implements dedup.Store.
func (s *Store) Claim(ctx context.Context, work, holder string, lease time.Duration) (dedup.State, error) {
	_ = s.clean(ctx, s.db) // the claim finds out what is wrong with the database
	key, err := s.key(ctx, s.db, work)
	ms := max(lease.Milliseconds(), 1)
	for try := 0; try < races && err == nil; try++ {
		var state dedup.State
		var decided bool
		if state, decided, err = s.claim(ctx, key, holder, ms); decided && err == nil {
			return state, nil
		}
	}
	return dedup.Taken, err
}

// claim tries once. Nothing is decided if the row has changed between two statements.
func (s *Store) claim(ctx context.Context, key, holder string, ms int64) (state dedup.State, decided bool, err error) {
	ours := ownerPrefix(holder) + strconv.FormatInt(ms, 10)
	n, err := s.exec(ctx, s.db, "{insert new} {t} (work, holder, until) VALUES (?, ?, {now} + ?) {or leave}", key, ours, ms)
	if err != nil || n > 0 {
		return dedup.Mine, true, err
	}
	r, there, err := s.read(ctx, key)
	switch {
	case err != nil || !there:
		return dedup.Taken, false, err
	case r.key != key:
		return dedup.Taken, false, s.rekey(ctx, s.db, r.key)
	case r.until <= r.now || r.ownedBy(holder):
		decided, err = s.swap(ctx, r, ours, r.now+ms)
		return dedup.Mine, decided, err
	case r.holder == done:
		return dedup.Done, true, nil
	}
	return dedup.Taken, true, s.shorten(ctx, r)
}

// shorten restarts a lease that has more time left than its length, which means that the clock was set back. If the owner is dead, the
// message would otherwise use up its attempts before the clock catches up.
func (s *Store) shorten(ctx context.Context, r row) (err error) {
	_, length, _ := strings.Cut(r.holder, "@")
	if ms, _ := strconv.ParseInt(length, 10, 64); ms > 0 && r.until > r.now+ms { // 0 if the row has none
		_, err = s.exec(ctx, s.db, "UPDATE {t} SET until = {now} + ? WHERE work = ? AND holder = ? AND until = ?", ms, r.key, r.holder, r.until)
	}
	return err
}

// Release implements dedup.Store.
func (s *Store) Release(ctx context.Context, work, holder string) error {
	key, err := s.key(ctx, s.db, work)
	if err != nil {
		return err
	}
	r, there, err := s.read(ctx, key)
	if err == nil && there && r.ownedBy(holder) {
		_, err = s.exec(ctx, s.db, "DELETE FROM {t} WHERE work = ? AND holder = ?", key, r.holder)
	}
	return err
}
