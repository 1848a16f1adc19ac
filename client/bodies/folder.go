package bodies

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/compress"
)

// Folder is a client.BodyStore that stores each body in a file.
type Folder struct{ path string }

// Dir returns a store that keeps message bodies as files in the folder at path, and creates the folder if necessary. Producers and
// consumers must have access to the same folder.
func Dir(path string) (*Folder, error) {
	if err := os.MkdirAll(path, 0o750); err != nil {
		return nil, fmt.Errorf("make folder for bodies: %w", err)
	}
	return &Folder{path}, nil
}

// Put writes a message body to a file and returns a reference for [Folder.Get]. The write is atomic, so a crash leaves no partial body.
func (f *Folder) Put(_ context.Context, id string, body []byte) (ref string, err error) {
	if !filepath.IsLocal(id) || filepath.Base(id) != id {
		return "", fmt.Errorf("body %q: the id is no file name", id)
	}
	part, err := os.CreateTemp(f.path, ".part-*")
	if err != nil {
		return "", fmt.Errorf("store body: %w", err)
	}
	_, err = part.Write(body)
	err = errors.Join(err, part.Sync(), part.Close())
	if err == nil {
		err = os.Rename(part.Name(), filepath.Join(f.path, id))
	}
	if err == nil {
		return id, f.syncDirectory()
	}
	return "", errors.Join(fmt.Errorf("store body: %w", err), os.Remove(part.Name()))
}

// syncDirectory flushes the folder's entries to disk, so that a renamed file survives a power cut.
func (f *Folder) syncDirectory() error {
	if runtime.GOOS == "windows" { // Windows cannot sync a folder
		return nil
	}
	dir, err := os.Open(f.path)
	if err != nil {
		return fmt.Errorf("store body: %w", err)
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Get reads the body with the reference that [Folder.Put] returned.
func (f *Folder) Get(_ context.Context, ref string) ([]byte, error) {
	if !filepath.IsLocal(ref) || filepath.Base(ref) != ref {
		return nil, fmt.Errorf("body %q: the reference is no file name", ref)
	}
	body, err := bounded.ReadFile(filepath.Join(f.path, ref), compress.MaxSize)
	if err != nil {
		return nil, fmt.Errorf("read body: %w", err)
	}
	return body, nil
}

// Clean removes the bodies that are older than age, and returns their number. Call it periodically from one process.
func (f *Folder) Clean(age time.Duration) (removed int, err error) {
	before := time.Now().Add(-age)
	files, err := os.ReadDir(f.path)
	if err != nil {
		return 0, fmt.Errorf("clean folder of bodies: %w", err)
	}
	for _, file := range files {
		info, err := file.Info()
		if errors.Is(err, fs.ErrNotExist) || err == nil && (file.IsDir() || info.ModTime().After(before)) {
			continue
		}
		if err == nil {
			err = os.Remove(filepath.Join(f.path, file.Name()))
		}
		if err != nil {
			return removed, fmt.Errorf("clean folder of bodies: %w", err)
		}
		removed++
	}
	return removed, nil
}
