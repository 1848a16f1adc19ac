package kv

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Verify reads everything in the store in dir, which nobody may have open, and changes nothing. fs is vfs.Default when nil. Errors are those of [Open].
func Verify(fs vfs.FS, dir string) (err error) {
	if fs == nil {
		fs = vfs.Default
	}
	state := newState(fs, dir, slog.New(slog.DiscardHandler))
	defer func() {
		if p := recover(); p != nil { // as in Open
			fatal, ok := p.(fatalError)
			if !ok {
				panic(p)
			}
			err = state.fatal(fatal)
		}
		if err != nil {
			err = fmt.Errorf("verify view store %s: %w", dir, err)
		}
	}()
	if err := recordedDamage(fs, dir); err != nil {
		return err
	}
	o := options(&disk{fs, state, newScratch()}, state)
	defer o.Cache.Unref()
	o.ReadOnly = true
	if o.FormatMajorVersion, err = formatOf(fs, dir); err != nil {
		return err
	}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return state.openError(err)
	}
	it, err := db.NewIter(nil)
	if err == nil {
		for ok := it.First(); ok && err == nil; ok = it.Next() {
			_, err = it.ValueAndErr()
		}
		err = errors.Join(err, it.Error(), it.Close())
	}
	if err = errors.Join(err, db.Close()); pebble.IsCorruptionError(err) {
		return damage(err)
	}
	return err
}
