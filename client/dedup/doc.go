// Package dedup has a handler do its work once for each message, although the message may come several times: because a producer has sent it again, a
// consumer has died before its offset was committed, or a queue has changed its owner.
//
//	once, err := dedup.New("billing", store)
//	consumer, err := c.Consumer("billing", once.Handler(bill), client.Subscribe("orders", ""))
//
// # What it promises
//
// While a handler works on a message, nobody else of the same name does. When it has succeeded, nobody will, for as long as the store keeps that
// (a week by default). After an error or a panic the message is free again at once, after a crash when the lease is over.
//
// One gap is left: a process that dies after the work, and before it was noted. Who cannot bear that notes it in the transaction of the work itself, with
// dedupsql.Store.OnceFor, or keeps the offsets there (package txoffset).
//
// Leases go by the store's clock. When it is set back they last no longer for that. When it jumps ahead, they and what is kept end so much earlier: a
// handler whose message another has taken then learns it with the next renewal ([ErrOvertaken]).
//
// # Keys and replays
//
// A message is known by its generated ID, or by its topic and a chosen ID or the key that [By] gives.
// After a reset of the group's offsets, handled messages are skipped. To handle them again on purpose, give [New] another name.
//
// # How
//
// There are two stages. What this process has done not long ago it knows by itself; for all else it asks the store: tables (package dedupsql), or Redis
// (package dedupredis).
//
// Main types: [Dedup], [Store]. Goroutines: none of its own; a timer renews the lease of a handler that takes long. Files: none.
package dedup
