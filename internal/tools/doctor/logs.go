package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/metaqio/metaq/message"
)

// Logs finds the logs below a folder: a data folder, that of a shard, or a log itself.
func Logs(dir string) ([]string, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is no folder", dir)
	}
	for _, pattern := range []string{"*/log", "log"} {
		dirs, err := filepath.Glob(filepath.Join(escapePattern(dir), pattern))
		if err != nil {
			return nil, err
		}
		dirs = slices.DeleteFunc(dirs, func(path string) bool {
			info, err := os.Stat(path)
			return err != nil || !info.IsDir() || pattern != "log" && inTransit(path)
		})
		if len(dirs) > 0 {
			return dirs, nil
		}
	}
	names, err := filepath.Glob(filepath.Join(escapePattern(dir), "[0-9]*"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if segmentName.MatchString(filepath.Base(name)) {
			return []string{dir}, nil
		}
	}
	return nil, fmt.Errorf("%s holds no log: it should be a data folder, that of a shard, or a log", dir)
}

// escapePattern makes a path stand for itself in a pattern.
func escapePattern(path string) string {
	var b []byte
	for i := range len(path) {
		switch path[i] {
		case '*', '?', '[', '\\':
			b = append(b, '\\')
		}
		b = append(b, path[i])
	}
	return string(b)
}

// segmentName is the name of a log file: the position at which it starts.
var segmentName = regexp.MustCompile(`^(\d{20})(\.\w+)?$`)

// segmentFile is a file of a log.
type segmentFile struct {
	path    string
	start   message.Position
	size    int64
	written time.Time
}

// logSegments lists the files of a log in order.
func logSegments(dir string) (list []segmentFile, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		m := segmentName.FindStringSubmatch(e.Name())
		if m == nil {
			continue
		}
		start, err := strconv.ParseInt(m[1], 10, 64)
		if err != nil {
			continue // too large for a position
		}
		info, err := e.Info()
		if err != nil {
			continue // retention has just removed it
		}
		list = append(list, segmentFile{filepath.Join(dir, e.Name()), message.Position(start), info.Size(), info.ModTime()})
	}
	return list, nil
}
