package orderkey

// Queues is a list of queues of one topic. Part of the on-disk format.
type Queues []Range

// Range is consecutive queues of a shard.
type Range struct {
	Shard string `json:"shard"`
	First int32  `json:"first"`
	Count int32  `json:"count"`
}

// Add appends one queue.
func (qs *Queues) Add(shard string, id int32) {
	if n := len(*qs) - 1; n >= 0 && (*qs)[n].Shard == shard && (*qs)[n].First+(*qs)[n].Count == id {
		(*qs)[n].Count++
		return
	}
	*qs = append(*qs, Range{shard, id, 1})
}

// Len is the number of queues.
func (qs Queues) Len() (n int) {
	for _, r := range qs {
		n += int(r.Count)
	}
	return n
}

// At returns the queue at an index. The shard is empty if there is none.
func (qs Queues) At(index int) (shard string, id int32) {
	for _, r := range qs {
		if index >= 0 && index < int(r.Count) {
			return r.Shard, r.First + int32(index)
		}
		index -= int(r.Count)
	}
	return "", 0
}

// Index returns the index of a queue.
func (qs Queues) Index(shard string, id int32) (index int, ok bool) {
	for _, r := range qs {
		if r.Shard == shard && id >= r.First && id-r.First < r.Count {
			return index + int(id-r.First), true
		}
		index += int(r.Count)
	}
	return 0, false
}
