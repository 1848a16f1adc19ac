package sim

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// volume counts the bytes that files occupy, preallocated ones too, and fails writes beyond the machine's capacity.
type volume struct {
	vfs.FS
	p     *process
	files map[string]*allocation
	used  int64
}

// allocation is the space of one file.
type allocation struct {
	bytes int64
	links int
}

// newVolume measures the machine's files. The in-memory disk ignores preallocation, so that is taken over from the previous process.
func newVolume(p *process) *volume {
	v := &volume{FS: p.files, p: p, files: map[string]*allocation{}}
	var walk func(name string)
	walk = func(name string) {
		info := must(v.Stat(name))
		if info.IsDir() {
			for _, child := range must(v.List(name)) {
				walk(path.Join(name, child))
			}
			return
		}
		a := &allocation{bytes: info.Size(), links: 1}
		if p.volume != nil && p.volume.files[name] != nil {
			a.bytes = max(a.bytes, p.volume.files[name].bytes)
		}
		v.files[name], v.used = a, v.used+a.bytes
	}
	walk(folder)
	return v
}

// diskUse is the percentage of the disk that is occupied.
func (m *machine) diskUse() int64 {
	if m.volume == nil {
		return 0
	}
	return 100 * m.volume.used / m.w.capacity
}

func (v *volume) GetDiskUsage(string) (vfs.DiskUsage, error) {
	size, used := v.p.w.capacity, min(v.used, v.p.w.capacity)
	if v.p.full > 0 && !v.p.dead() {
		used = size
	}
	return vfs.DiskUsage{TotalBytes: uint64(size), UsedBytes: uint64(used), AvailBytes: uint64(size - used)}, nil
}

func (v *volume) unlink(name string) {
	if a := v.files[name]; a != nil {
		delete(v.files, name)
		if a.links--; a.links == 0 {
			v.used -= a.bytes
		}
	}
}

// below lists a file, or the files in a folder.
func (v *volume) below(name string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.files)), func(f string) bool { return f != name && !strings.HasPrefix(f, name+"/") })
}

func (v *volume) track(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	if v.files[name] == nil {
		v.files[name] = &allocation{links: 1}
	}
	return &volumeFile{File: f, volume: v, name: name, space: v.files[name]}, nil
}

func (v *volume) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	v.unlink(name)
	f, err := v.FS.Create(name, category)
	return v.track(name, f, err)
}

func (v *volume) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := v.FS.OpenReadWrite(name, category, opts...)
	return v.track(name, f, err)
}

func (v *volume) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := v.Rename(from, to); err != nil {
		return nil, err
	}
	return v.OpenReadWrite(to, category)
}

func (v *volume) Link(from, to string) error {
	err := v.FS.Link(from, to)
	if a := v.files[from]; err == nil && a != nil {
		v.files[to] = a
		a.links++
	}
	return err
}

func (v *volume) Rename(from, to string) error {
	if err := v.FS.Rename(from, to); err != nil {
		return err
	}
	v.unlink(to)
	for _, name := range v.below(from) {
		v.files[to+name[len(from):]] = v.files[name]
		delete(v.files, name)
	}
	return nil
}

func (v *volume) Remove(name string) error {
	v.unlink(name)
	return v.FS.Remove(name)
}

func (v *volume) RemoveAll(name string) error {
	for _, file := range v.below(name) {
		v.unlink(file)
	}
	return v.FS.RemoveAll(name)
}

// volumeFile is a file that is open for writing.
type volumeFile struct {
	vfs.File
	volume  *volume
	name    string
	space   *allocation
	written int64 // by Write
}

// grow allocates the file up to an offset.
func (f *volumeFile) grow(end int64) error {
	v, more := f.volume, end-f.space.bytes
	if more <= 0 || f.space.links == 0 {
		return nil
	}
	if v.used+more > v.p.w.capacity && !v.p.dead() {
		v.p.w.Effects["writes beyond the capacity"]++
		return &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	f.space.bytes, v.used = end, v.used+more
	return nil
}

func (f *volumeFile) Preallocate(offset, length int64) error { return f.grow(offset + length) }

func (f *volumeFile) Write(b []byte) (int, error) {
	if err := f.grow(f.written + int64(len(b))); err != nil {
		return 0, err
	}
	f.written += int64(len(b))
	return f.File.Write(b)
}

func (f *volumeFile) WriteAt(b []byte, offset int64) (int, error) {
	if err := f.grow(offset + int64(len(b))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, offset)
}
