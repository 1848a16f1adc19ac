package doctor

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// Repair is the planned repair of one log.
type Repair struct {
	Dir      string   `json:"dir"`
	Gaps     []Gap    `json:"gaps"`
	Copies   []string `json:"copies"` // files with what was there before; empty until it is done
	Repaired bool     `json:"repaired"`

	gaps []commitlog.Gap
}

// Gap is a damaged part of a log.
type Gap struct {
	File       string       `json:"file"`
	From       int64        `json:"from"` // positions
	To         int64        `json:"to"`
	FirstEntry uint64       `json:"first_entry"` // raft index
	Entries    uint64       `json:"entries"`     // that are lost; 0 when everything can be put back
	Why        string       `json:"why"`
	Lost       []shard.Lost `json:"lost"`  // messages
	Saved      int          `json:"saved"` // whole messages of the entries that are lost
}

// NotInUse fails with a *daemon.LockedError if a server uses the log.
func NotInUse(dir string) error {
	data := filepath.Dir(filepath.Dir(dir))
	if pid, inUse, err := daemon.LockOwnerOf(data); err == nil && inUse {
		return fmt.Errorf("%w; nothing was changed", &daemon.LockedError{Dir: data, PID: pid})
	}
	return nil // whoever has the log open without the folder is found when its gaps are to be closed
}

// PlanRepair finds the gaps of a log and the messages lost in them, without changing the log. progress receives fractions from 0 to 1.
func PlanRepair(dir string, progress func(done float64)) (*Repair, error) {
	l := &Repair{Dir: dir, Gaps: []Gap{}, Copies: []string{}}
	var err error
	if l.gaps, err = commitlog.FindGaps(dir, nil); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	if len(l.gaps) == 0 {
		return l, nil
	}
	lost, err := shard.LostIn(nil, dir, l.gaps, progress)
	if err != nil {
		return nil, err
	}
	for i, g := range l.gaps {
		l.Gaps = append(l.Gaps, Gap{
			File: g.File, From: int64(g.From), To: int64(g.To), FirstEntry: g.Before.Index + 1, Entries: g.Missing(), Why: g.Why, Lost: lost[i], Saved: len(g.Saved),
		})
	}
	return l, nil
}

// Lost names all messages that the log has lost.
func (l *Repair) Lost() string {
	var all []shard.Lost
	entries := uint64(0)
	for _, g := range l.Gaps {
		all, entries = append(all, g.Lost...), entries+g.Entries
	}
	if entries == 0 {
		return "nothing, it can be put back"
	}
	return shard.DescribeLost(all)
}

// Apply copies the damaged bytes to separate files, and then closes the gaps. It refuses to drop an entry of a replicated log, because the
// replicas would diverge.
func (l *Repair) Apply() error {
	if _, err := os.Stat(filepath.Join(l.Dir, "..", "raft.members")); err == nil && slices.ContainsFunc(l.Gaps, func(g Gap) bool { return g.Entries > 0 }) {
		return fmt.Errorf("%s belongs to a cluster, whose other nodes have what is lost here: start this node, and it fetches the damaged parts from them; nothing was changed", l.Dir)
	}
	for _, g := range l.gaps {
		names, err := keepCopy(l.Dir, g.From, g.To)
		if err != nil {
			return fmt.Errorf("keep a copy of what is damaged: %w; the log was not changed: make room, or remove the copies of earlier tries (*.damaged)", err)
		}
		l.Copies = append(l.Copies, names...)
	}
	if err := shard.CloseGaps(l.Dir, nil, l.gaps); err != nil {
		return fmt.Errorf("%w; do it again, that goes on where it ended", err)
	}
	l.Repaired = true
	return nil
}

// keepCopy copies the part [from, to) of a log into files beside its segments, and returns their names.
func keepCopy(dir string, from, to message.Position) (names []string, err error) {
	segments, err := logSegments(dir)
	if err != nil {
		return nil, err
	}
	for _, s := range segments {
		first, last := max(from, s.start), min(to, s.start+message.Position(s.size))
		if first >= last {
			continue
		}
		name := fmt.Sprintf("%s.%d-%d", s.path, first, last)
		if name, err = copyPart(s.path, int64(first-s.start), int64(last-first), name); err != nil {
			return names, err
		}
		names = append(names, name)
	}
	return names, nil
}

// copyPart copies a part of a file into a new one, which gets another name when there is one already: it may be older, and truer.
func copyPart(path string, off, n int64, name string) (made string, err error) {
	var to *os.File
	for i := 1; ; i++ {
		made = name + ".damaged"
		if i > 1 {
			made = fmt.Sprintf("%s.%d.damaged", name, i)
		}
		if to, err = os.OpenFile(made, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640); !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	if err != nil {
		return "", err
	}
	from, err := os.Open(path)
	if err == nil {
		_, err = io.Copy(to, io.NewSectionReader(from, off, n))
		err = errors.Join(err, from.Close())
	}
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return "", errors.Join(err, os.Remove(made))
	}
	return made, nil
}
