package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/commitlog"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/message"
)

// repairedLog is what a repair does to one log.
type repairedLog struct {
	Dir      string        `json:"dir"`
	Gaps     []repairedGap `json:"gaps"`
	Copies   []string      `json:"copies"` // files with what was there before; empty until it is done
	Repaired bool          `json:"repaired"`

	gaps []commitlog.Gap
}

// repairedGap is a damaged part of a log.
type repairedGap struct {
	File       string       `json:"file"`
	From       int64        `json:"from"` // positions
	To         int64        `json:"to"`
	FirstEntry uint64       `json:"first_entry"` // raft index
	Entries    uint64       `json:"entries"`     // that are lost; 0 when everything can be put back
	Why        string       `json:"why"`
	Lost       []shard.Lost `json:"lost"`  // messages
	Saved      int          `json:"saved"` // whole messages of the entries that are lost
}

func newLogRepair() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repair DIR",
		Short: "Save what a damaged log still has, so that a server starts again",
		Long: "Reads the logs below DIR (a data folder, that of a shard, or a log), shows what is damaged and which messages are lost with it, asks, and\n" +
			"closes the gaps: everything before and behind them stays as it is and where it is. What the damaged parts held is copied beside the log first.\n" +
			"Where a single byte is wrong it is put back, and nothing is lost. No server may use the folder. --dry-run only shows what would be done.",
		Example: "  metaq log repair ./data --dry-run\n  metaq log repair /var/lib/metaq --yes",
		Args:    arguments(cobra.ExactArgs(1)),
	}
	output, yes := outputFlag(cmd), yesFlag(cmd)
	dryRun := cmd.Flags().Bool("dry-run", false, "only show what is damaged, and what would be lost")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dirs, err := logDirs(args[0])
		if err != nil {
			return err
		}
		what := "close the gaps of the log in " + args[0]
		if err := canConfirm(cmd, *yes || *dryRun, what); err != nil {
			return err
		}
		var logs []*repairedLog
		damaged := false
		for _, dir := range dirs {
			if err := notInUse(dir); err != nil {
				return err
			}
			line := newStatusLine(cmd)
			l, err := planRepair(line, dir)
			line.clear()
			if err != nil {
				return err
			}
			logs = append(logs, l)
			damaged = damaged || len(l.gaps) > 0
		}
		if !damaged || *dryRun {
			return printRepair(cmd, *output, logs)
		}
		if *output == formatTable { // JSON is one value, at the end
			if err := printRepair(cmd, *output, logs); err != nil {
				return err
			}
		}
		if err := confirm(cmd, *yes, what); err != nil {
			return err
		}
		for _, l := range logs {
			if err := l.repair(); err != nil {
				return err
			}
			if len(l.Copies) > 0 {
				done(cmd, "%s is whole again; what was there before is in %s", l.Dir, l.Copies)
			}
		}
		if *output == formatJSON {
			return printRepair(cmd, *output, logs)
		}
		return nil
	}
	return cmd
}

// notInUse says which server uses a log.
func notInUse(dir string) error {
	data := filepath.Dir(filepath.Dir(dir))
	if pid, held, err := daemon.HolderOf(data); err == nil && held {
		return fmt.Errorf("%w; nothing was changed", &daemon.LockedError{Dir: data, PID: pid})
	}
	return nil // whoever has the log open without the folder is found when its gaps are to be closed
}

// planRepair finds the gaps of a log, and the messages that they have cost.
func planRepair(line *statusLine, dir string) (*repairedLog, error) {
	l := &repairedLog{Dir: dir, Gaps: []repairedGap{}, Copies: []string{}}
	line.set("%s is read", dir)
	var err error
	if l.gaps, err = commitlog.FindGaps(dir, nil); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	if len(l.gaps) == 0 {
		return l, nil
	}
	progress := everySoOften()
	lost, err := shard.LostIn(nil, dir, l.gaps, func(done float64) { progress(func() { line.set("%s messages %s", dir, bar(done)) }) })
	if err != nil {
		return nil, err
	}
	for i, g := range l.gaps {
		l.Gaps = append(l.Gaps, repairedGap{
			File: g.File, From: int64(g.From), To: int64(g.To), FirstEntry: g.Before.Index + 1, Entries: g.Missing(), Why: g.Why, Lost: lost[i], Saved: len(g.Saved),
		})
	}
	return l, nil
}

// lost names all messages that the log has lost.
func (l *repairedLog) lost() string {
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

// repair closes the gaps. What lies in them is copied before.
func (l *repairedLog) repair() error {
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
		if made = name + ".damaged"; i > 1 {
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

func printRepair(cmd *cobra.Command, output format, logs []*repairedLog) error {
	g := grid{Header: []any{"FILE", "FROM", "TO", "ENTRIES LOST", "MESSAGES LOST", "MESSAGES SAVED"}}
	for _, l := range logs {
		for _, one := range l.Gaps {
			messages := "none: it can be put back"
			if one.Entries > 0 {
				messages = shard.DescribeLost(one.Lost)
			}
			g.add(one.File, one.From, one.To, one.Entries, messages, one.Saved)
		}
	}
	if len(g.Rows) == 0 && output == formatTable {
		done(cmd, "nothing is damaged, so there is nothing to repair; if a server does not start, see what metaq doctor says")
		return nil
	}
	return printResult(cmd, output, logs, g)
}
