package entry

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// Popped describes the messages that one pop has leased from a queue, within 64 consecutive offsets. The group's offset moves from From to
// Next. If the offset is not From, another pop was faster, and this one leases nothing.
type Popped struct {
	Queue      int32
	From, Next message.QueueOffset // From is -1 when the group had no offset yet
	Base       message.QueueOffset
	Bits       uint64 // bit i: the message at Base+i; none: nothing there was for the group
	Places     []byte // the encoded locations of the records, see AppendLocation
}

// Location is the location of a message's record in the log: its position, and its size in bytes.
type Location struct {
	Position message.Position
	Size     int32
}

// AppendLocation appends the location p to an encoded list whose last location is before (the zero value for an empty list). The encoding
// takes about three bytes: twice the distance from before, plus 1 if the size differs, in which case the size follows.
func AppendLocation(dst []byte, before, p Location) []byte {
	d := uint64(p.Position-before.Position) << 1
	if p.Size == before.Size {
		return binary.AppendUvarint(dst, d)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, d|1), uint64(p.Size))
}

// Next decodes the location that follows p from the start of encoded. rest is nil if encoded is empty or damaged.
func (p Location) Next(encoded []byte) (next Location, rest []byte) {
	d, n := binary.Uvarint(encoded)
	if n <= 0 {
		return p, nil
	}
	next, rest = Location{p.Position + message.Position(d>>1), p.Size}, encoded[n:]
	if d&1 == 1 {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > 1<<31-1 {
			return p, nil
		}
		next.Size, rest = int32(size), rest[n:]
	}
	return next, rest
}

// Pop records the messages that one request has leased to a group. Time and Invisible are the values in the receipts.
type Pop struct {
	Group, Topic string
	Time         int64 // ms
	Invisible    int64 // ms; whatever is not acknowledged by then comes again
	Items        []Popped
	// Order marks an ordered pop: the queue delivers nothing more until all messages are acknowledged or the lease expires.
	Order   bool
	Attempt string // names the request, which may be repeated
	Count   int32  // so often the messages were popped before
}

// Kind implements Command.
func (*Pop) Kind() Kind { return KindPop }

// AppendBody implements Command.
func (c *Pop) AppendBody(dst []byte) []byte {
	dst = appendString(appendString(dst, 1, c.Group), 2, c.Topic)
	dst = appendInt(appendInt(dst, 3, c.Time), 4, c.Invisible)
	for i := range c.Items {
		dst = c.Items[i].append(dst)
	}
	dst = appendBool(dst, 6, c.Order)
	dst = appendString(dst, 7, c.Attempt)
	return appendInt(dst, 8, int64(c.Count))
}

func (p *Popped) append(dst []byte) []byte {
	dst = protowire.AppendTag(dst, 5, protowire.BytesType)
	size := protowire.SizeVarint(uint64(uint32(p.Queue))) + protowire.SizeVarint(uint64(p.From+1)) + protowire.SizeVarint(uint64(p.Next)) +
		protowire.SizeVarint(uint64(p.Base)) + 8 + len(p.Places)
	dst = protowire.AppendVarint(dst, uint64(size))
	dst = protowire.AppendVarint(dst, uint64(uint32(p.Queue)))
	dst = protowire.AppendVarint(dst, uint64(p.From+1))
	dst = protowire.AppendVarint(dst, uint64(p.Next))
	dst = protowire.AppendVarint(dst, uint64(p.Base))
	dst = protowire.AppendFixed64(dst, p.Bits)
	return append(dst, p.Places...)
}

// parse reads an item; Places alias b.
func (p *Popped) parse(b []byte) bool {
	var v [4]uint64
	for i := range v {
		n, k := protowire.ConsumeVarint(b)
		if k < 0 {
			return false
		}
		v[i], b = n, b[k:]
	}
	bits, k := protowire.ConsumeFixed64(b)
	if k < 0 {
		return false
	}
	*p = Popped{
		Queue: int32(v[0]), From: message.QueueOffset(v[1]) - 1, Next: message.QueueOffset(v[2]), Base: message.QueueOffset(v[3]), Bits: bits, Places: b[k:],
	}
	if len(p.Places) == 0 {
		p.Places = nil
	}
	return true
}

// ParseBody implements Command.
func (c *Pop) ParseBody(b []byte) error {
	*c = Pop{}
	var r RawPop
	if err := r.Parse(b); err != nil {
		return err
	}
	*c = Pop{
		Group: string(r.Group), Topic: string(r.Topic), Time: r.Time, Invisible: r.Invisible, Items: r.Items, Order: r.Order, Attempt: string(r.Attempt), Count: r.Count,
	}
	return nil
}

// RawPop is a Pop that is read in place: what it has aliases the body, and the memory of Items is used again.
type RawPop struct {
	Group, Topic, Attempt []byte
	Time, Invisible       int64
	Items                 []Popped
	Order                 bool
	Count                 int32
}

// Parse reads the body.
func (r *RawPop) Parse(b []byte) error {
	*r = RawPop{Items: r.Items[:0]}
	whole := true
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			r.Group = f.bytes
		case 2:
			r.Topic = f.bytes
		case 3:
			r.Time = f.int()
		case 4:
			r.Invisible = f.int()
		case 5:
			r.Items = append(r.Items, Popped{})
			whole = r.Items[len(r.Items)-1].parse(f.bytes) && whole
		case 6:
			r.Order = f.bool()
		case 7:
			r.Attempt = f.bytes
		case 8:
			r.Count = f.int32()
		}
	})
	if err == nil && !whole {
		err = ErrMalformed
	}
	return err
}

// Acked is a set of messages from one pop: bit i of Bits stands for the offset Base+i.
type Acked struct {
	Queue int32
	Time  int64 // of the pop, as the receipt says
	Base  message.QueueOffset
	Bits  uint64
}

// AckPops acknowledges popped messages of a group.
type AckPops struct {
	Group, Topic string
	Items        []Acked
}

// Kind implements Command.
func (*AckPops) Kind() Kind { return KindAckPops }

// AppendBody implements Command.
func (c *AckPops) AppendBody(dst []byte) []byte { return appendAcked(dst, c.Group, c.Topic, c.Items) }

// ParseBody implements Command.
func (c *AckPops) ParseBody(b []byte) error {
	var r RawAcks
	err := r.Parse(b)
	*c = AckPops{Group: string(r.Group), Topic: string(r.Topic), Items: r.Items}
	return err
}

// ReturnPops removes messages whose lease has expired. Their copies for the retry topic or the dead-letter topic are in the same entry.
type ReturnPops struct {
	Group, Topic string
	Items        []Acked
}

// Kind implements Command.
func (*ReturnPops) Kind() Kind { return KindReturnPops }

// AppendBody implements Command.
func (c *ReturnPops) AppendBody(dst []byte) []byte {
	return appendAcked(dst, c.Group, c.Topic, c.Items)
}

// ParseBody implements Command.
func (c *ReturnPops) ParseBody(b []byte) error {
	var r RawAcks
	err := r.Parse(b)
	*c = ReturnPops{Group: string(r.Group), Topic: string(r.Topic), Items: r.Items}
	return err
}

func appendAcked(dst []byte, group, topic string, items []Acked) []byte {
	dst = appendString(appendString(dst, 1, group), 2, topic)
	for i := range items {
		a := &items[i]
		dst = protowire.AppendTag(dst, 3, protowire.BytesType)
		dst = protowire.AppendVarint(dst, uint64(protowire.SizeVarint(uint64(uint32(a.Queue)))+protowire.SizeVarint(uint64(a.Time))+
			protowire.SizeVarint(uint64(a.Base))+protowire.SizeVarint(a.Bits)))
		dst = protowire.AppendVarint(dst, uint64(uint32(a.Queue)))
		dst = protowire.AppendVarint(dst, uint64(a.Time))
		dst = protowire.AppendVarint(dst, uint64(a.Base))
		dst = protowire.AppendVarint(dst, a.Bits)
	}
	return dst
}

// RawAcks is an AckPops or a ReturnPops that is read in place, like RawPop.
type RawAcks struct {
	Group, Topic []byte
	Items        []Acked
}

// Parse reads the body of either command.
func (r *RawAcks) Parse(b []byte) error {
	*r = RawAcks{Items: r.Items[:0]}
	whole := true
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			r.Group = f.bytes
		case 2:
			r.Topic = f.bytes
		case 3:
			var v [4]uint64
			rest := f.bytes
			for i := range v {
				n, k := protowire.ConsumeVarint(rest)
				if k < 0 {
					whole = false
					return
				}
				v[i], rest = n, rest[k:]
			}
			r.Items = append(r.Items, Acked{Queue: int32(v[0]), Time: int64(v[1]), Base: message.QueueOffset(v[2]), Bits: v[3]})
		}
	})
	if err == nil && !whole {
		err = ErrMalformed
	}
	return err
}

// HidePop changes the invisible time of a popped message to Invisible, counted from Time. New receipts carry Time; the earlier receipt,
// from the pop at Was, stays valid.
type HidePop struct {
	Group, Topic    string
	Queue           int32
	Offset          message.QueueOffset
	Was             int64 // ms
	Time, Invisible int64 // ms
}

// Kind implements Command.
func (*HidePop) Kind() Kind { return KindHidePop }

// AppendBody implements Command.
func (c *HidePop) AppendBody(dst []byte) []byte {
	dst = appendString(appendString(dst, 1, c.Group), 2, c.Topic)
	for i, v := range [...]int64{int64(c.Queue), int64(c.Offset), c.Was, c.Time, c.Invisible} {
		dst = appendInt(dst, protowire.Number(3+i), v)
	}
	return dst
}

// ParseBody implements Command.
func (c *HidePop) ParseBody(b []byte) error {
	*c = HidePop{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Group = f.str()
		case 2:
			c.Topic = f.str()
		case 3:
			c.Queue = f.int32()
		case 4:
			c.Offset = message.QueueOffset(f.num)
		case 5:
			c.Was = f.int()
		case 6:
			c.Time = f.int()
		case 7:
			c.Invisible = f.int()
		}
	})
}

// EndPops expires all leases that end before a time. Later entries cannot acknowledge these messages, so the set to redeliver is fixed.
type EndPops struct {
	Before int64 // ms
	// Back says that the clock was set back by so many ms, and that all that is popped ends that much earlier.
	Back int64
}

// Kind implements Command.
func (*EndPops) Kind() Kind { return KindEndPops }

// AppendBody implements Command.
func (c *EndPops) AppendBody(dst []byte) []byte {
	return appendInt(appendInt(dst, 1, c.Before), 2, c.Back)
}

// ParseBody implements Command.
func (c *EndPops) ParseBody(b []byte) error {
	*c = EndPops{}
	return fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Before = f.int()
		case 2:
			c.Back = f.int()
		}
	})
}
