package torture

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/server"
)

func init() {
	register(feature{name: "flipped byte", traits: Exclusive | Retires | LosesDisk, change: damageNode})
}

// damageNode changes one byte in the data folder of a node. If the node does not recover by itself, it gets a new copy, as the manual advises.
func damageNode(a *actor) {
	node := a.anyNode()
	defer a.cluster.AllowExit(node)()
	_ = a.record(a.operation(node), func() error { // awaitHealth reports a failure
		start := a.cluster.Kill(node)
		a.log("%s", must(a.flipByte(a.cluster.Folder(node))))
		start()
		for end := a.now() + commandTime; a.now() < end && period.Sleep(a.ctx, time.Second); {
			if status, err := a.statusAt(node); err == nil && a.checkHealth(status) == nil {
				return nil
			}
		}
		defer a.cluster.Kill(node)()
		a.log("%s has %s rejoin", a.name, node)
		_, err := server.RejoinOn(a.cluster.Folder(node))
		return err
	})
}

// flipByte chooses a segment of a log in half of its calls.
func (a *actor) flipByte(disk vfs.FS, folder string) (report string, err error) {
	files, err := listFiles(disk, folder)
	if err != nil {
		return "", err
	}
	if segments := slices.DeleteFunc(slices.Clone(files), func(name string) bool { return path.Base(path.Dir(name)) != "log" }); len(segments) > 0 && a.oneIn(2) {
		files = segments
	}
	name := pick(a.random, files...)
	file, err := disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, file.Sync(), file.Close()) }()
	content, err := io.ReadAll(io.NewSectionReader(file, 0, int64(a.options.SegmentBytes)))
	if content = bytes.TrimRight(content, "\x00"); err != nil || len(content) == 0 { // zeros at the end are preallocated
		return name + " is empty", err
	}
	at := a.below(len(content))
	_, err = file.WriteAt([]byte{content[at] ^ byte(1+a.below(255))}, int64(at))
	return fmt.Sprintf("byte %d of %d in %s is flipped", at, len(content), name), err
}

// listFiles leaves out replicas that were set aside, and the file node, which the operator has to write again by hand.
func listFiles(disk vfs.FS, folder string) (files []string, err error) {
	names, err := disk.List(folder)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		full := path.Join(folder, name)
		info, err := disk.Stat(full)
		switch {
		case err != nil:
			return nil, err
		case name == "node" || strings.HasPrefix(name, "node+former"):
		case info.IsDir():
			below, err := listFiles(disk, full)
			files = append(files, below...)
			if err != nil {
				return nil, err
			}
		default:
			files = append(files, full)
		}
	}
	return files, nil
}
