package torture

// An excuse is a cause for which docs/operations/guarantees.md suspends a promise. The tests name the sentence for each.
type excuse string

const (
	noExcuse excuse = ""

	announcedLoss  excuse = "announced loss"
	salvagedCopy   excuse = "salvage"
	retention      excuse = "retention"
	removedShard   excuse = "removed shard"
	lostSpool      excuse = "lost spool"
	repeatedSend   excuse = "repeated send"
	lateRequest    excuse = "late request"
	shiftedClock   excuse = "shifted clock"
	powerCut       excuse = "power cut"
	lostDelivery   excuse = "lost delivery"
	replay         excuse = "replay"
	changedMembers excuse = "change of members"
	changedLeader  excuse = "change of leader"
	changedQueues  excuse = "change of queues"
	otherFilter    excuse = "other filter"
	startingNode   excuse = "starting node"
)

// when returns the excuse if its condition holds.
func (e excuse) when(condition bool) excuse {
	if condition {
		return e
	}
	return noExcuse
}
