package nameserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// fileName is the state file in Options.Dir; docs/formats/nameserver.md describes it. A copy is written too, because the data exists
// nowhere else.
const (
	fileName = "nameserver.json"
	copyName = "nameserver.json.copy"
)

const (
	fileFormat  = "metaq-nameserver"
	fileVersion = 1
)

// ErrFile marks a file that is not ours, is damaged, or is of a newer format.
var ErrFile = errors.New("not a valid name server file")

// errNewer marks a file that a newer program has written.
var errNewer = errors.New("it is of a newer version of metaq")

// savedState is the content of the file.
type savedState struct {
	Format   string            `json:"format"`
	Version  json.Number       `json:"version"`
	KV       kvConfig          `json:"kv"`
	Settings map[string]string `json:"settings"`
}

// load reads the file, if there is one, into the server.
func (s *Server) load() error {
	s.changed = map[string]string{}
	if s.fs == nil {
		return nil
	}
	if err := s.makeDir(); err != nil && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	path, copied := s.fs.PathJoin(s.dir, fileName), s.fs.PathJoin(s.dir, copyName)
	saved, err := readState(s.fs, path)
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	before, copyErr := readState(s.fs, copied)
	current := copyErr == nil // both files are as they should be
	switch {
	case err == nil && copyErr == nil:
		current = s.logEdits(path, before, saved) == 0
	case err == nil:
	case !errors.Is(err, ErrFile), errors.Is(err, errNewer) && copyErr != nil:
		return err
	default:
		saved, current = s.replaceDamaged(path, err, before, copyErr)
	}
	s.kv, s.changed = saved.KV, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(saved.Settings)) {
		settings, err := s.settings.with(map[string]string{name: saved.Settings[name]})
		if err != nil {
			s.log.Error("a setting of the name server's file is wrong and has no effect; all others have", "file", path, "reason", err)
			continue
		}
		s.settings, s.changed[name] = settings, saved.Settings[name]
		s.log.Info("name server setting from its file", "name", name, "value", saved.Settings[name], "file", path)
	}
	if current {
		return nil
	}
	if err := s.save(s.kv, s.changed); err != nil {
		s.log.Warn("the name server's file could not be written; that is tried again with the next change", "error", err)
	}
	return nil
}

// makeDir makes the folder. On a disk that takes no writes at the start, the first change does.
func (s *Server) makeDir() error {
	if err := s.fs.MkdirAll(s.dir, 0o750); err != nil {
		return fmt.Errorf("make folder of the name server: %w", err)
	}
	if err := syncDir(s.fs, s.fs.PathDir(s.dir)); err != nil {
		return fmt.Errorf("sync folder above the name server's: %w", err)
	}
	return nil
}

// replaceDamaged quarantines a damaged file, and returns the state to continue with: that of the copy, or an empty one. Neither contains
// routes. stays reports that the file could not be renamed.
func (s *Server) replaceDamaged(path string, why error, before *savedState, copyErr error) (saved *savedState, stays bool) {
	quarantinePath := path + ".damaged"
	for i := 2; exists(s.fs, quarantinePath); i++ {
		quarantinePath = fmt.Sprintf("%s.damaged.%d", path, i)
	}
	if err := s.fs.Rename(path, quarantinePath); err != nil {
		s.log.Warn("the name server's damaged file cannot be put aside, and stays as it is", "error", err)
		quarantinePath, stays = path, true
	}
	if copyErr == nil {
		s.log.Warn("the name server's file is damaged; the name server goes on with its copy, which has everything up to the last change", "reason", why,
			"kept_as", quarantinePath, "do", "nothing, unless somebody has edited the file: correct it, and put it in its place while the server is stopped")
		return before, stays
	}
	s.log.Error("the name server's file is damaged, and there is no copy: the name server starts without it. Routes and topics are not concerned; the KV "+
		"configuration (such as the order of topics) and settings that were changed at run time are gone", "reason", why, "kept_as", quarantinePath,
		"do", "set them again; or correct that file, and put it in its place while the server is stopped")
	return &savedState{}, stays
}

func exists(fs vfs.FS, path string) bool {
	_, err := fs.Stat(path)
	return err == nil
}

// logEdits logs the values that differ from what the server has written, and returns their number. The cause is a manual edit or a disk
// fault.
func (s *Server) logEdits(path string, before, now *savedState) (edits int) {
	old, values := before.values(), now.values()
	names := maps.Clone(old)
	maps.Copy(names, values)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if old[name] != values[name] {
			edits++
			s.log.Warn("the name server's file was edited; if nobody did that, set the old value again", "file", path, "name", name, "old", old[name], "new", values[name])
		}
	}
	return edits
}

// values are all values by their full names.
func (s *savedState) values() map[string]string {
	all := map[string]string{}
	for namespace, keys := range s.KV {
		for key, value := range keys {
			all["kv "+namespace+" "+key] = value
		}
	}
	for name, value := range s.Settings {
		all["setting "+name] = value
	}
	return all
}

// readState reads a file. The error of one that is not what the server has written is ErrFile.
func readState(fs vfs.FS, path string) (*savedState, error) {
	b, err := readFile(fs, path)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	saved := &savedState{}
	text, err := textfile.Decode(b)
	if err == nil {
		err = json.Unmarshal([]byte(text), saved)
	}
	if err != nil {
		if at, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("line %d: %w", 1+strings.Count(text[:min(int(at.Offset), len(text))], "\n"), err)
		}
		return nil, fmt.Errorf("read %s: %w: %w", path, ErrFile, err)
	}
	if v, err := saved.Version.Float64(); saved.Format == fileFormat && err == nil && v > fileVersion {
		return nil, fmt.Errorf("read %s: %w: %w: it has version %s, this program reads version %d. Nothing was changed; start the version that wrote it, or move "+
			"the file away to start without the KV configuration in it", path, ErrFile, errNewer, saved.Version, fileVersion)
	} else if saved.Format != fileFormat || err != nil || v != fileVersion {
		return nil, fmt.Errorf("read %s: %w: it has format %q version %q, this program reads %q version %d",
			path, ErrFile, saved.Format, saved.Version, fileFormat, fileVersion)
	}
	return saved, nil
}

// CheckFile reports whether the file in a name server's folder can be read, without changing it, and whether its copy can. fs is
// vfs.Default when nil.
func CheckFile(fs vfs.FS, dir string) (file, copied error) {
	if fs == nil {
		fs = vfs.Default
	}
	_, file = readState(fs, fs.PathJoin(dir, fileName))
	_, copied = readState(fs, fs.PathJoin(dir, copyName))
	return file, copied
}

func readFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(f)
	return b, errors.Join(err, f.Close())
}

// save replaces the file atomically: it writes and syncs a new file, and renames it. The caller holds fileMu.
func (s *Server) save(kv kvConfig, settings map[string]string) error {
	if s.fs == nil {
		return nil
	}
	b, err := json.MarshalIndent(savedState{Format: fileFormat, Version: json.Number(strconv.Itoa(fileVersion)), KV: kv, Settings: settings}, "", "  ")
	if err != nil {
		return fmt.Errorf("encode name server file: %w", err)
	}
	if _, err := s.fs.Stat(s.dir); errors.Is(err, iofs.ErrNotExist) {
		if err := s.makeDir(); err != nil {
			return err
		}
	}
	path := s.fs.PathJoin(s.dir, fileName)
	b = append(b, '\n')
	if err := replaceFile(s.fs, s.dir, path, b); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if err := replaceFile(s.fs, s.dir, s.fs.PathJoin(s.dir, copyName), b); err != nil { // the change is kept, and that is what was asked for
		s.log.Warn("the copy of the name server's file could not be written", "error", err)
	}
	return nil
}

func replaceFile(fs vfs.FS, dir, path string, b []byte) error {
	beside := path + ".new"
	f, err := fs.Create(beside, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(bytes.Clone(b)) // a disk may change what it is given
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, fs.Remove(beside))
	}
	if err := fs.Rename(beside, path); err != nil {
		return err
	}
	return syncDir(fs, dir)
}

// syncDir makes the names in a folder durable.
func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// WriteKV makes the file of a name server that has only a key-value configuration.
func WriteKV(fs vfs.FS, dir string, kv map[string]map[string]string) error {
	return (&Server{fs: fs, dir: dir, log: slog.New(slog.DiscardHandler)}).save(kv, map[string]string{})
}
