package daemon

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// FormatVersion is the newest version of the data folder that this program knows. A folder begins with format 1, until something is written to it that
// needs more: see DataDir.Raise. docs/formats/README.md says what each version adds.
const FormatVersion = 20

// formatsSince names the first version that reads each format: a program that refuses the folder shows this name. The builds before 1.0.0 refuse every
// name but their own, so formats 1 to 18 keep that name, and a node can return to such a build during an upgrade.
var formatsSince = [FormatVersion + 1]string{
	1: "0.1.0", 2: "0.1.0", 3: "0.1.0", 4: "0.1.0", 5: "0.1.0", 6: "0.1.0", 7: "0.1.0", 8: "0.1.0", 9: "0.1.0", 10: "0.1.0", 11: "0.1.0", 12: "0.1.0",
	13: "0.1.0", 14: "0.1.0", 15: "0.1.0", 16: "0.1.0", 17: "0.1.0", 18: "0.1.0", 19: "1.0.0", 20: "1.1.0",
}

// A Node is the content of the data folder's node file.
type Node struct {
	ID     string `json:"id"`     // random, 32 hex digits; made once, kept for the life of the folder
	Format int    `json:"format"` // version of the folder
	Needs  string `json:"needs"`  // the oldest release that can read this format
	// First is the newest format that the release which has made the folder reads. It is 0 before format 19, and in a restored folder.
	First int `json:"first,omitempty"`
}

// FormatError says that a data folder was written by a newer program.
type FormatError struct {
	Dir           string
	Format, Known int
	Needs         string
	repair        string // what to do if the folder says so only because a byte of its node file has changed; empty if that can't be
}

func (e *FormatError) Error() string {
	if e.Format <= e.Known {
		return fmt.Sprintf("data folder %s says that it needs metaq %s or newer, which this program is not; nothing was changed", e.Dir, e.Needs)
	}
	text := fmt.Sprintf("data folder %s has format %d, this program knows formats up to %d: it needs metaq %s or newer; nothing was changed",
		e.Dir, e.Format, e.Known, e.Needs)
	if e.repair != "" {
		text += ". If no newer program than this one has ever used the folder, its node file is damaged: " + e.repair
	}
	return text
}

// ReadNode reads and checks the node file of a data folder. It is fs.ErrNotExist in an empty folder, *FormatError in one that is too new.
func ReadNode(dir string) (Node, error) { return readNode(vfs.Default, dir) }

func readNode(fsys vfs.FS, dir string) (Node, error) {
	path := filepath.Join(dir, nodeName)
	f, err := fsys.Open(path)
	if err != nil {
		return Node{}, fmt.Errorf("read node file: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(f, 1<<16))
	if err = errors.Join(err, f.Close()); err != nil {
		return Node{}, fmt.Errorf("read node file: %w", err)
	}
	var n Node
	// An editor may have put a byte order mark before it, or something behind.
	content, err := textfile.Decode(b)
	if err == nil {
		err = json.NewDecoder(strings.NewReader(content)).Decode(&n)
	}
	switch {
	case len(bytes.TrimSpace(b)) == 0:
		return Node{}, fmt.Errorf("node file %s is empty: %s", path, repairNode(path, ""))
	case err != nil || n.ID == "" || n.Format < 1:
		return Node{}, fmt.Errorf("node file %s is damaged: %s", path, repairNode(path, n.ID))
	case n.Format > FormatVersion && slices.Contains(formatsSince[:], n.Needs):
		return n, &FormatError{Dir: dir, Format: n.Format, Known: FormatVersion, Needs: n.Needs, repair: repairNode(path, n.ID)}
	case n.Format > FormatVersion || n.Needs != "" && !slices.Contains(formatsSince[:], n.Needs):
		return n, &FormatError{Dir: dir, Format: n.Format, Known: FormatVersion, Needs: n.Needs}
	}
	return n, nil
}

// repairNode says what to do about a node file that can't be read. The format is the newest one: an older program must not open what it may not know.
func repairNode(path, id string) string {
	if b, err := hex.DecodeString(id); err != nil || len(b) != idBytes {
		id = newID()
	}
	return fmt.Sprintf("the messages are not in it and are safe. Put the file back from a backup, or write a new one, and start again: echo '%s' > %s",
		bytes.TrimSpace(encodeNode(Node{ID: id, Format: FormatVersion, Needs: formatsSince[FormatVersion]})), shellQuote(path))
}

// shellQuote quotes a path for a shell.
func shellQuote(path string) string {
	if strings.Trim(path, "/._-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ") == "" {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

const idBytes = 16

func newID() string {
	id := make([]byte, idBytes)
	rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

func encodeNode(n Node) []byte {
	b, err := json.Marshal(n)
	if err != nil {
		panic(err) // a string and a number have no text of their own
	}
	return append(b, '\n')
}

// newNode gives a new folder its identity. A folder that contains other folders, but no identity, has lost it or belongs to something else.
func newNode(fsys vfs.FS, dir string) (Node, error) {
	path := filepath.Join(dir, nodeName)
	if logs, err := filepath.Glob(filepath.Join(dir, "*", "log", strings.Repeat("[0-9]", 20)+".log")); err == nil && len(logs) > 0 {
		return Node{}, fmt.Errorf("data folder %s holds a log, but its node file is gone: %s", dir, repairNode(path, ""))
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Node{}, fmt.Errorf("read data folder: %w", err)
	}
	for _, e := range entries {
		if name := e.Name(); e.IsDir() && name != "lost+found" && !strings.HasPrefix(name, ".") {
			return Node{}, fmt.Errorf("data folder %s has no node file but holds a folder %q: it is not a data folder of metaq; "+
				"give an empty or a new one with --data", dir, name)
		}
	}
	n := Node{ID: newID(), Format: 1, Needs: formatsSince[1], First: FormatVersion}
	if err := replaceFile(fsys, path, encodeNode(n)); err != nil {
		return Node{}, fmt.Errorf("write the node file of a new data folder: %w", err)
	}
	return n, nil
}

// Raise records on the disk that the folder has a data format, unless it has that format or a newer one already. From then on, programs
// that do not know the format cannot open the folder. Call Raise before the first write that needs the format.
func (d *DataDir) Raise(format int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.Node.Format >= format {
		return nil
	}
	n := d.Node
	n.Format, n.Needs = format, formatsSince[format]
	path, b := filepath.Join(d.Path, nodeName), encodeNode(n)
	if err := replaceFile(d.fs, path, b); err != nil { // a full disk may still allow overwriting in place
		if again := overwriteFile(d.fs, path, b); again != nil {
			return fmt.Errorf("raise data folder %s from format %d to %d: %w", d.Path, d.Node.Format, format, errors.Join(err, again))
		}
	}
	d.Node.Format, d.Node.Needs = n.Format, n.Needs // the other fields are read without the lock
	return nil
}

// Format returns the folder's current data format.
func (d *DataDir) Format() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.Node.Format
}

// replaceFile atomically creates or replaces a file. After a crash, either the old or the new content is there, complete.
func replaceFile(fsys vfs.FS, path string, content []byte) error {
	beside := path + ".new"
	f, err := fsys.Create(beside, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(slices.Clone(content)) // which Write may change
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsys.Rename(beside, path)
	}
	if err != nil {
		return errors.Join(err, fsys.Remove(beside))
	}
	return syncDir(fsys, filepath.Dir(path))
}

func syncDir(fsys vfs.FS, path string) error {
	dir, err := fsys.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// overwriteFile changes the content of a small file where it is. Disks write a sector whole or not at all.
func overwriteFile(fsys vfs.FS, path string, content []byte) error {
	if _, err := fsys.Stat(path); err != nil {
		return err
	}
	f, err := fsys.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		b := bytes.Repeat([]byte{' '}, max(int(info.Size()), len(content)))
		copy(b, content)
		_, err = f.WriteAt(b, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
