package proxy

// unanswered is the set of requests that the leader has received and not answered. Most are answered in order, so only overtaken ones go
// into a map.
type unanswered struct {
	inOrder   pendingList
	overtaken map[int32]pendingList // by opaque, which a client may use twice
}

// pendingList is a queue of requests, the oldest first.
type pendingList struct{ first, last *pending }

func (l *pendingList) push(r *pending) {
	r.next = nil
	if l.first == nil {
		l.first = r
	} else {
		l.last.next = r
	}
	l.last = r
}

func (l *pendingList) pop() *pending {
	r := l.first
	if l.first, r.next = r.next, nil; l.first == nil {
		l.last = nil
	}
	return r
}

func (u *unanswered) empty() bool { return u.inOrder.first == nil && len(u.overtaken) == 0 }

func (u *unanswered) add(r *pending) { u.inOrder.push(r) }

// take removes the oldest request with an opaque; nil when there is none.
func (u *unanswered) take(opaque int32) *pending {
	if same, ok := u.overtaken[opaque]; ok {
		r := same.pop()
		if same.first == nil {
			delete(u.overtaken, opaque)
		} else {
			u.overtaken[opaque] = same
		}
		return r
	}
	for u.inOrder.first != nil {
		r := u.inOrder.pop()
		if r.opaque == opaque {
			return r
		}
		if u.overtaken == nil {
			u.overtaken = map[int32]pendingList{}
		}
		same := u.overtaken[r.opaque]
		same.push(r)
		u.overtaken[r.opaque] = same
	}
	return nil
}

// all walks the requests in no order.
func (u *unanswered) all(yield func(*pending) bool) {
	walk := func(l pendingList) bool {
		r := l.first
		for r != nil && yield(r) {
			r = r.next
		}
		return r == nil
	}
	for _, same := range u.overtaken {
		if !walk(same) {
			return
		}
	}
	walk(u.inOrder)
}
