package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// WriteReady writes the ready file: the process and the address of each open listener, as one JSON object. An empty path writes nothing.
// remove deletes the file, unless another process has replaced it.
func WriteReady(path string, addresses map[string]string) (remove func() error, err error) {
	if path == "" {
		return func() error { return nil }, nil
	}
	path, err = filepath.Abs(path) // the working folder may change
	if err != nil {
		return nil, fmt.Errorf("write ready file: %w", err)
	}
	content := map[string]any{"pid": os.Getpid()}
	for listener, addr := range addresses {
		content[listener] = addr
	}
	b, err := json.Marshal(content)
	if err != nil {
		return nil, fmt.Errorf("write ready file: %w", err)
	}
	if err := writeFileAtomic(path, append(b, '\n')); err != nil {
		return nil, err
	}
	return func() error { return removeReady(path) }, nil
}

func removeReady(path string) error {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var content struct{ PID int }
	if err == nil && json.Unmarshal(b, &content) == nil && content.PID != os.Getpid() {
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove ready file: %w", err)
	}
	return nil
}

// writeFileAtomic makes a file appear with all its content.
func writeFileAtomic(path string, content []byte) (err error) {
	tmp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	_, err = tmp.Write(content)
	err = errors.Join(err, tmp.Chmod(0o644), tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, errors.Join(err, os.Remove(tmp.Name())))
	}
	return nil
}
