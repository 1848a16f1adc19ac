package entry

import (
	"strconv"

	"github.com/metaqio/metaq/message"
)

// ScopeLoss is the scope of the settings that record a possible loss of the log's end. The name of such a setting is the position at which the log
// ended, and its value is the number of minutes for which consumers' offsets are still checked against the loss.
const ScopeLoss = "loss"

// LossMinutes is the value with which the record of a loss begins.
const LossMinutes = 10

// PutLoss is the command that records a loss at a position. Without minutes left, it deletes the record.
func PutLoss(at message.Position, minutes int) *PutSetting {
	c := &PutSetting{Scope: ScopeLoss, Name: strconv.FormatInt(int64(at), 10), Delete: minutes <= 0, Actor: ActorStart}
	if !c.Delete {
		c.Value = strconv.Itoa(minutes)
	}
	return c
}
