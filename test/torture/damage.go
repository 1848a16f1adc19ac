package torture

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/bits"
	"path"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/storage/commitlog"
)

// A damaged replica may have no vote until the others have a leader, so it is scheduled like a voter that retires. It excuses nothing.
func init() {
	register(feature{name: "damage at rest", traits: Exclusive | Retires, prepare: isUpgraded, change: damageStoppedNode})
	register(feature{name: "damage in use", traits: Exclusive | Retires, prepare: isUpgraded, change: damageRunningNode})
}

// selfRepairFormat is the data format of the first release that repairs itself.
const selfRepairFormat = 20

// isUpgraded reports whether no node runs the last release, which needs an operator.
func isUpgraded(a *actor) bool {
	status, known := a.awaitStatus()
	return known && !slices.ContainsFunc(status.Nodes, func(n health.NodeStatus) bool { return n.Format < selfRepairFormat })
}

func damageStoppedNode(a *actor) {
	a.damage(func(node string) {
		defer a.cluster.Kill(node)()
		a.damageFiles(node, a.overwrite, a.overwrite, a.cutShort, removeFile)
	})
}

func damageRunningNode(a *actor) {
	a.damage(func(node string) { a.damageFiles(node, a.overwrite) })
}

// damage ends when the node's logs are intact again, so that only one replica is damaged at a time.
func (a *actor) damage(strike func(node string)) {
	node := a.anyNode()
	_ = a.record(a.operation(node), func() error { // until reports a failure
		strike(node)
		if !a.awaitHealth() || !a.until("repair the logs of "+node, func() error { return verifyLogs(a.cluster.Folder(node)) }) {
			return errPending
		}
		return nil
	})
}

// A harm changes a file, and says how.
type harm func(disk vfs.FS, name string) (report string, err error)

// damageFiles harms a file, which is a segment of a log in two of three calls, and sometimes further files of the same replica.
func (a *actor) damageFiles(node string, harms ...harm) {
	disk, folder := a.cluster.Folder(node)
	files := must(listFiles(disk, folder))
	candidates := slices.DeleteFunc(slices.Clone(files), func(name string) bool { return !strings.Contains(path.Base(name), ".log") })
	if len(candidates) == 0 || a.oneIn(3) {
		candidates = files
	}
	if len(candidates) == 0 { // its disk has just been replaced
		return
	}
	chosen := []string{pick(a.random, candidates...)}
	top, _, _ := strings.Cut(strings.TrimPrefix(chosen[0], folder+"/"), "/")
	replica := slices.DeleteFunc(files, func(name string) bool { return !strings.HasPrefix(name, path.Join(folder, top)+"/") })
	switch {
	case !slices.Contains(replica, path.Join(folder, top, "raft")):
		harms = harms[:1] // a missing file of the node cannot be told from an operator's decision
	case a.oneIn(8):
		chosen = replica
	case a.oneIn(3):
		chosen = append(chosen, subset(a.random, replica)...)
	}
	for _, name := range chosen {
		report, err := pick(a.random, harms...)(disk, name)
		if !errors.Is(err, fs.ErrNotExist) { // the node may have deleted it meanwhile
			a.log("%s: %s %s", node, name, must(report, err))
		}
	}
}

// overwrite changes a range of any size into noise or zeros.
func (a *actor) overwrite(disk vfs.FS, name string) (report string, err error) {
	content, err := readUsed(disk, name)
	if err != nil || len(content) == 0 {
		return "is empty", err
	}
	size := min(1+a.below(1<<a.below(bits.Len(uint(len(content)))+2)), len(content))
	at, changed := a.below(len(content)-size+1), make([]byte, size)
	report = "zeros"
	if !a.oneIn(3) {
		report = "noise"
		for i := range changed {
			changed[i] = content[at+i] ^ byte(1+a.below(255))
		}
	}
	file, err := disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return "", err
	}
	_, err = file.WriteAt(changed, int64(at))
	return fmt.Sprintf("has %s in %d of %d bytes, from %d on", report, size, len(content), at), errors.Join(err, file.Sync(), file.Close())
}

func (a *actor) cutShort(disk vfs.FS, name string) (report string, err error) {
	content, err := readUsed(disk, name)
	if err != nil {
		return "", err
	}
	file, err := disk.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return "", err
	}
	size := a.below(max(len(content), 1))
	_, err = file.Write(content[:size])
	return fmt.Sprintf("is cut from %d to %d bytes", len(content), size), errors.Join(err, file.Sync(), file.Close(), syncFolderOf(disk, name))
}

func removeFile(disk vfs.FS, name string) (report string, err error) {
	return "is removed", errors.Join(disk.Remove(name), syncFolderOf(disk, name))
}

func syncFolderOf(disk vfs.FS, name string) error {
	dir, err := disk.OpenDir(path.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// readUsed returns a file without the zeros at its end, which are preallocated.
func readUsed(disk vfs.FS, name string) ([]byte, error) {
	file, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(file)
	return bytes.TrimRight(content, "\x00"), errors.Join(err, file.Close())
}

// verifyLogs is `metaq log verify` for each replica of a node.
func verifyLogs(disk vfs.FS, folder string) error {
	files, err := listFiles(disk, folder)
	for _, name := range files {
		if err != nil || path.Base(name) != "raft" {
			continue
		}
		var report commitlog.Report
		if report, err = commitlog.Verify(path.Join(path.Dir(name), "log"), disk, nil); report.Count > 0 {
			return fmt.Errorf("%d problems, such as %s", report.Count, report.Problems[0])
		}
	}
	return err
}

// listFiles leaves out empty files, replicas that were set aside, and what has no second copy: the spool and the file node.
func listFiles(disk vfs.FS, folder string) (files []string, err error) {
	names, err := disk.List(folder)
	for _, name := range slices.Sorted(slices.Values(names)) {
		full := path.Join(folder, name)
		info, failed := disk.Stat(full)
		switch {
		case failed != nil:
			err = failed
		case name == "node" || name == "node+spool" || strings.HasPrefix(name, "node+former"):
		case !info.IsDir() && info.Size() == 0:
		case !info.IsDir():
			files = append(files, full)
		case !strings.Contains(name, "+") || strings.HasPrefix(name, "node+"):
			var below []string
			below, err = listFiles(disk, full)
			files = append(files, below...)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	if errors.Is(err, fs.ErrNotExist) { // a running node deletes files
		err = nil
	}
	return files, err
}
