package breaker

// Times are in milliseconds of the broker's clock.
const (
	bucketTime = 5_000
	// judgedBuckets cover the 30 s in which more than half of at least minDeliveries have to fail.
	judgedBuckets = 6
	minDeliveries = 100
	// keptBuckets cover five minutes, because the failure of a popped message is known only when its lease ends.
	keptBuckets = 64
)

// window counts first deliveries, and their failures, by the time of delivery.
type window struct {
	newest  int64 // the number of the newest bucket
	buckets [keptBuckets]struct{ delivered, failed uint32 }
}

// slide makes the bucket of a time the newest one.
func (w *window) slide(now int64) {
	n := now / bucketTime
	if n-w.newest >= keptBuckets || n < w.newest-1 { // or the clock was set back
		*w = window{newest: n}
	}
	for w.newest < n {
		w.newest++
		w.buckets[w.newest%keptBuckets].delivered, w.buckets[w.newest%keptBuckets].failed = 0, 0
	}
}

func (w *window) deliver(now int64, messages int) {
	w.slide(now)
	w.buckets[w.newest%keptBuckets].delivered += uint32(messages)
}

// retract undoes a deliver of a time.
func (w *window) retract(at int64, messages int) {
	if n := at / bucketTime; n >= 0 && n <= w.newest && n > w.newest-keptBuckets {
		b := &w.buckets[n%keptBuckets]
		b.delivered -= min(b.delivered, uint32(messages))
	}
}

// fail counts the failure of a message that was delivered at a time, and returns the sums of the 30 s up to that time.
func (w *window) fail(now, at int64) (failed, delivered int64) {
	w.slide(now)
	last, oldest := min(at/bucketTime, w.newest), max(w.newest-keptBuckets+1, 0)
	if last < oldest {
		return 0, 0
	}
	w.buckets[last%keptBuckets].failed++
	for n := max(last-judgedBuckets+1, oldest); n <= last; n++ {
		failed, delivered = failed+int64(w.buckets[n%keptBuckets].failed), delivered+int64(w.buckets[n%keptBuckets].delivered)
	}
	return failed, delivered
}
