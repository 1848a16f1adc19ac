package commitlog

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

// lyingDisk is a disk behind a page cache which takes pages for clean once a sync of them has failed, as Linux does: they can be read, also by the next
// process, later syncs succeed, and a power cut takes them. Only what is written again gets to the disk. With the names in a folder it is the same.
type lyingDisk struct {
	vfs.FS // the page cache
	mu     sync.Mutex
	names  map[string]*inode // in the log's folder
	stored map[string]*inode // likewise, on the disk
	moved  bool              // names has changed since the last sync
	made   bool              // the log's folder, since the last sync of what it is in
	found  bool              // the log's folder is on the disk
	fails  func() bool       // says whether a sync fails
}

type inode struct {
	pages map[int64][]byte // on the disk
	dirty map[int64]bool   // written since the last sync, be it one that failed
	// failures counts the syncs that have failed. As on Linux, each file that is open meanwhile reports that at its next sync.
	failures int
}

func newLyingDisk() *lyingDisk {
	return &lyingDisk{FS: vfs.NewMem(), names: map[string]*inode{}, stored: map[string]*inode{}, fails: func() bool { return false }}
}

// cutPower returns what is left.
func (d *lyingDisk) cutPower(t *testing.T) *lyingDisk {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := newLyingDisk()
	left.fails = d.fails
	if !d.found {
		return left
	}
	left.found = true
	require.NoError(t, left.FS.MkdirAll("log", 0o755))
	for name, file := range d.stored {
		f, err := left.FS.Create(name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		for no, page := range file.pages {
			_, err := f.WriteAt(page, no*pageBytes)
			require.NoError(t, err)
		}
		require.NoError(t, f.Close())
		left.stored[name] = &inode{pages: maps.Clone(file.pages), dirty: map[int64]bool{}}
	}
	left.names = maps.Clone(left.stored)
	return left
}

func (d *lyingDisk) MkdirAll(dir string, perm os.FileMode) error {
	_, err := d.Stat(dir)
	d.made = d.made || err != nil
	return d.FS.MkdirAll(dir, perm)
}

func (d *lyingDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, c)
	return d.file(name, f, true), err
}

func (d *lyingDisk) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, o...)
	if err != nil {
		return nil, err
	}
	return d.file(name, f, false), nil
}

func (d *lyingDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, c, o...)
	return d.file(name, f, false), err
}

func (d *lyingDisk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	return &lyingFolder{f, d, name}, err
}

func (d *lyingDisk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if name == "log" {
		d.made = true
	}
	delete(d.names, name)
	d.moved = true
	return d.FS.Remove(name)
}

func (d *lyingDisk) file(name string, f vfs.File, fresh bool) vfs.File {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[name] == nil || fresh {
		d.names[name], d.moved = &inode{pages: map[int64][]byte{}, dirty: map[int64]bool{}}, true
	}
	return &lyingFile{File: f, disk: d, inode: d.names[name], reported: d.names[name].failures}
}

type lyingFile struct {
	vfs.File
	disk  *lyingDisk
	inode *inode
	at    int64 // of Write

	reported int // of the inode's failures
}

func (f *lyingFile) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.at)
	f.at += int64(n)
	return n, err
}

func (f *lyingFile) WriteAt(p []byte, off int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	for no := off / pageBytes; no*pageBytes < off+int64(len(p)); no++ {
		f.inode.dirty[no] = true
	}
	return f.File.WriteAt(p, off)
}

func (f *lyingFile) Sync() error { return f.SyncData() }

func (f *lyingFile) SyncData() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	defer clear(f.inode.dirty)
	if f.disk.fails() {
		f.inode.failures++
	}
	if f.reported < f.inode.failures {
		f.reported = f.inode.failures
		return syscall.EIO
	}
	for no := range f.inode.dirty {
		page := make([]byte, pageBytes)
		n, _ := f.ReadAt(page, no*pageBytes) // the last one is shorter
		f.inode.pages[no] = page[:n]
	}
	return nil
}

type lyingFolder struct {
	vfs.File
	disk *lyingDisk
	name string
}

func (f *lyingFolder) Sync() error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if f.name != "log" {
		made := d.made
		d.made = false
		if d.fails() {
			return syscall.EIO
		}
		d.found = d.found || made
		return nil
	}
	moved := d.moved
	d.moved = false
	if d.fails() {
		return syscall.EIO
	}
	if moved {
		d.stored = maps.Clone(d.names)
	}
	return nil
}

// liar plays a script on a disk that lies.
type liar struct {
	*player
	disk *lyingDisk
}

// start opens the log until that succeeds, and takes what it has for the truth.
func (p *liar) start() {
	for {
		log, frames, r, err := tryOpen(p.opts, firstStart(p.t, p.opts))
		if err != nil {
			require.ErrorIs(p.t, err, syscall.EIO, "%v", err)
			continue
		}
		p.compare(frames, p.now, p.next, p.synced)
		list := p.next
		if last := int(r.LastIndex); last > len(list) || last > 0 && list[last-1].term != r.LastTerm {
			list = p.now
		}
		list = list[:r.LastIndex]
		p.log, p.now, p.next = log, slices.Clone(list), list
		p.synced = len(list)
		p.term++
		return
	}
}

// stop closes the log, which syncs zeros that were written ahead.
func (p *liar) stop() {
	if err := p.log.Close(); err != nil {
		require.ErrorIs(p.t, err, syscall.EIO)
	}
}

// again is what follows an error: the process starts again, after a power cut now and then.
func (p *liar) again() {
	p.stop()
	if p.rng.IntN(3) == 0 {
		p.disk = p.disk.cutPower(p.t)
		p.opts.FS = p.disk
	}
	p.start()
}

func (p *liar) step() error {
	switch op := p.rng.IntN(16); {
	case op < 8:
		next, err := p.tryAdd(p.now, 1+p.rng.IntN(3))
		if err != nil {
			return err
		}
		p.begin(next, len(next))
		if err := p.log.Write(); err != nil {
			return err
		}
		p.end(0)
	case op < 13:
		if err := p.log.Sync(); err != nil {
			return err
		}
		p.end(len(p.now))
	case op < 14:
		k := max(0, len(p.now)-p.rng.IntN(12))
		if k == len(p.now) || p.now[k].pos <= p.log.Start() {
			return nil
		}
		p.begin(p.now[:k], k)
		if err := p.log.Truncate(p.now[k].pos); err != nil {
			return err
		}
		p.end(0)
		p.term++
	case op < 15:
		if len(p.now) == 0 {
			return nil
		}
		_, err := p.log.Drop(min(p.log.Start()+message.Position(p.rng.IntN(100000)), p.now[len(p.now)-1].pos)) // that one stays
		return err
	default:
		return errors.New("killed")
	}
	return nil
}

func TestWhatAFailedSyncForgotIsWrittenAgain(t *testing.T) {
	for seed := range uint64(24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 11))
			chance := rand.New(rand.NewPCG(seed, 12)) // used by the background as well, under the disk's mutex
			p := &liar{player: &player{t: t, rng: rng, term: 1}, disk: newLyingDisk()}
			p.disk.fails = func() bool { return chance.IntN(12) == 0 }
			p.opts = small(p.disk, seed%2 == 0)
			p.opts.Prewrite, p.opts.Alone = seed%4 >= 2, seed%8 >= 4
			p.start()
			for range 150 {
				if p.step() != nil {
					p.again()
				}
			}
			p.stop()
			p.disk = p.disk.cutPower(t)
			p.opts.FS = p.disk
			p.start()
			p.stop()
		})
	}
}

// TestWhatIsBuiltOnAFailedSyncSurvives is the shortest story of that kind: a sync fails, the process starts again, an entry is acknowledged, the power goes.
func TestWhatIsBuiltOnAFailedSyncSurvives(t *testing.T) {
	for _, flags := range []uint32{0, FlagAsync} {
		disk := newLyingDisk()
		o := small(disk, false)
		o.Alone = true
		put := func(l *Log, index uint64, size int) error {
			buf, _, err := l.Reserve(size)
			require.NoError(t, err)
			copy(buf[HeaderSize:], payload(index, size))
			l.Seal(buf, Header{Kind: KindMessages, Term: 1, Index: index, Flags: flags})
			require.NoError(t, l.Write())
			return l.Sync()
		}
		l, _, _, err := tryOpen(o, 0)
		require.NoError(t, err)
		require.NoError(t, put(l, 1, 100))
		disk.fails = func() bool { return true }
		require.ErrorIs(t, put(l, 2, 15000), ErrFailed)
		require.NoError(t, l.Close())
		disk.fails = func() bool { return false }
		l, frames, r, err := tryOpen(o, 0)
		require.NoError(t, err)
		require.Len(t, frames, 2, "the page cache has both")
		require.EqualValues(t, 15000+HeaderSize, r.Rewritten, "and no more than what was not synced is written again")
		require.NoError(t, put(l, 3, 100))
		require.NoError(t, l.Close())
		o.FS = disk.cutPower(t)
		l, frames, r, err = tryOpen(o, 0)
		require.NoError(t, err)
		require.Len(t, frames, 3)
		require.False(t, r.Torn)
		check(t, frames, 1)
		require.NoError(t, l.Close())
	}
}
