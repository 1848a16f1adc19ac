package entry

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/metaqio/metaq/message"
)

// FormatStatedCommits is the data format of a command that has a [StatedCommit].
const FormatStatedCommits = 19

// NoEpoch is the leader epoch of a commit that names none.
const NoEpoch = -1

// StatedCommit is a commit as one of Kafka's clients has sent it. It is returned to those clients, and has no other effect.
type StatedCommit struct {
	Offset      message.QueueOffset // any number, so it may differ from the group's offset
	LeaderEpoch int32
	Metadata    string
}

// PlainCommit returns the commit that states only an offset.
func PlainCommit(offset message.QueueOffset) StatedCommit {
	return StatedCommit{Offset: offset, LeaderEpoch: NoEpoch}
}

// Append appends the protobuf encoding.
func (c *StatedCommit) Append(dst []byte) []byte {
	return appendString(appendInt(appendInt(dst, 1, int64(c.Offset)), 2, int64(c.LeaderEpoch)-NoEpoch), 3, c.Metadata)
}

// ParseStatedCommit reads what [StatedCommit.Append] wrote.
func ParseStatedCommit(b []byte) (*StatedCommit, error) {
	c := PlainCommit(0)
	err := fields(b, func(n protowire.Number, f field) {
		switch n {
		case 1:
			c.Offset = message.QueueOffset(f.int())
		case 2:
			c.LeaderEpoch = int32(f.int() + NoEpoch)
		case 3:
			c.Metadata = f.str()
		}
	})
	return &c, err
}

// statedField is the field of CommitOffsets and ResetOffsets that has a StatedCommit.
const statedField = 7

func appendStated(dst []byte, c *StatedCommit) []byte {
	if c == nil {
		return dst
	}
	return protowire.AppendBytes(protowire.AppendTag(dst, statedField, protowire.BytesType), c.Append(nil))
}
