package progress

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// File keeps the offsets of a broadcast member: {"TOPIC": {"BROKER/QUEUE": offset}}.
type File struct {
	path    string
	mu      sync.Mutex
	offsets map[string]map[string]int64
	dirty   bool
}

// Open reads the file, or makes it. Errors: it cannot be read or written, or has something else in it.
func Open(path string) (*File, error) {
	f := &File{path: path, offsets: map[string]map[string]int64{}}
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		f.dirty = true
		if err := f.Write(); err != nil { // better now than when there is progress to lose
			return nil, err
		}
		return f, nil
	case err != nil:
		return nil, err
	}
	if err := json.Unmarshal(text, &f.offsets); err != nil {
		return nil, fmt.Errorf("%s is not one of ours: %w", path, err)
	}
	if f.offsets == nil {
		return nil, fmt.Errorf("%s is not one of ours: it has no table of topics", path)
	}
	for topic, queues := range f.offsets {
		for queue, at := range queues {
			if at < 0 {
				return nil, fmt.Errorf("%s has offset %d for %s/%s, which is less than 0", path, at, topic, queue)
			}
		}
	}
	return f, nil
}

func queueKey(key protocol.MessageQueue) string {
	return fmt.Sprintf("%s/%d", key.BrokerName, key.QueueId)
}

// Get returns the offset of a queue, or −1.
func (f *File) Get(key protocol.MessageQueue) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if at, ok := f.offsets[key.Topic][queueKey(key)]; ok {
		return at
	}
	return -1
}

// Set records the offset of a queue for the next Write.
func (f *File) Set(key protocol.MessageQueue, at int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.offsets[key.Topic] == nil {
		f.offsets[key.Topic] = map[string]int64{}
	}
	f.offsets[key.Topic][queueKey(key)] = at
	f.dirty = true
}

// Write replaces the file as a whole, so that it is never half written.
func (f *File) Write() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.dirty {
		return nil
	}
	text, err := json.Marshal(f.offsets)
	if err != nil {
		return fmt.Errorf("write progress: %w", err)
	}
	next, err := os.CreateTemp(filepath.Dir(f.path), filepath.Base(f.path)+".*")
	if err != nil {
		return fmt.Errorf("write progress: %w", err)
	}
	_, err = next.Write(text)
	if err = errors.Join(err, next.Sync(), next.Close()); err == nil {
		err = os.Rename(next.Name(), f.path)
	}
	if err != nil {
		_ = os.Remove(next.Name()) // the first error counts
		return fmt.Errorf("write progress: %w", err)
	}
	f.dirty = false
	return nil
}
