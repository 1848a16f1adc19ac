package kv

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"io"
	iofs "io/fs"
)

// pieceBytes is about how much of an export is in memory at a time.
const pieceBytes = 1 << 20

// Export is the store at one moment, with the files beside it, to be copied to another replica.
type Export struct {
	snapshot Snapshot
	files    map[string]File
}

// pair is a key with its value. An export is lists of them up to an empty one, then for each file its name and pieces up to an empty one, then an empty name.
type pair struct{ Key, Value []byte }

// Export captures the store and its files. Close the result before the store.
func (s *Store) Export() (*Export, error) {
	for {
		e := &Export{snapshot: s.Snapshot(), files: map[string]File{}}
		err := e.openFiles(s)
		then, _, thenErr := e.snapshot.Reached()
		now, _, nowErr := s.Reached()
		if err = errors.Join(err, thenErr, nowErr); err == nil && then == now { // else a later checkpoint may have removed files
			return e, nil
		}
		if err = errors.Join(err, e.Close()); err != nil {
			return nil, err
		}
	}
}

func (e *Export) openFiles(s *Store) error {
	names, err := s.Files()
	for _, name := range names {
		if f, err := s.OpenFile(name); err == nil {
			e.files[name] = f
		} else if !errors.Is(err, iofs.ErrNotExist) {
			return err
		}
	}
	return err
}

// Close releases the snapshot and the files of the export.
func (e *Export) Close() error {
	err := e.snapshot.Close()
	for _, f := range e.files {
		err = errors.Join(err, f.Close())
	}
	return err
}

// Send writes what [Store.Import] reads.
func (e *Export) Send(to *gob.Encoder) (err error) {
	var pairs []pair
	size := 0
	scanErr := e.snapshot.Scan(nil, nil, func(key, value []byte) bool {
		pairs = append(pairs, pair{bytes.Clone(key), bytes.Clone(value)})
		if size += len(key) + len(value); size >= pieceBytes {
			err, pairs, size = to.Encode(pairs), pairs[:0], 0
		}
		return err == nil
	})
	if err = cmp.Or(err, scanErr); err == nil && len(pairs) > 0 {
		err = to.Encode(pairs)
	}
	if err != nil {
		return err
	}
	if err := to.Encode([]pair{}); err != nil {
		return err
	}
	for name, f := range e.files {
		if err := sendFile(to, name, f); err != nil {
			return err
		}
	}
	return to.Encode("")
}

func sendFile(to *gob.Encoder, name string, f File) error {
	if err := to.Encode(name); err != nil {
		return err
	}
	for b, at := make([]byte, pieceBytes), int64(0); ; {
		n, err := f.ReadAt(b, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err := to.Encode(b[:n]); err != nil || n == 0 {
			return err
		}
		at += int64(n)
	}
}

// Import fills an empty store, which has to be opened again before it is used.
func (s *Store) Import(from *gob.Decoder) error {
	for {
		var pairs []pair
		if err := from.Decode(&pairs); err != nil {
			return err
		}
		if len(pairs) == 0 {
			return s.importFiles(from)
		}
		b := s.NewBatch()
		for _, p := range pairs {
			b.SetImported(p.Key, p.Value)
		}
		if err := errors.Join(s.commit(b), s.Flush()); err != nil { // only Flush notices a full disk
			return err
		}
	}
}

func (s *Store) importFiles(from *gob.Decoder) error {
	for {
		name := ""
		if err := from.Decode(&name); err != nil || name == "" {
			return err
		}
		err := s.WriteFile(s.fs.PathBase(name), func(w io.Writer) error {
			for {
				var b []byte
				if err := from.Decode(&b); err != nil || len(b) == 0 {
					return err
				}
				if _, err := w.Write(b); err != nil {
					return err
				}
			}
		})
		if err != nil {
			return err
		}
	}
}
