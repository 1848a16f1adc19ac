// Package dedup makes a handler process each message once, even if the message is delivered several times. Duplicates occur when a producer
// resends, when a consumer dies before committing its offset, or when a queue is reassigned.
//
//	once, err := dedup.New("billing", store)
//	consumer, err := c.Consumer("billing", once.Handler(bill), client.Subscribe("orders", ""))
//
// # Guarantees
//
// While a handler processes a message, it has a lease on the message: a lock in the store that expires unless it is renewed. No other
// handler with the same Dedup name processes the message meanwhile. After a success, duplicates are skipped for as long as the store
// remembers the message (a week by default). After an error or a panic, the message can be processed again at once. After a crash, it can
// be processed again when the lease expires.
//
// A message is still processed twice if a process dies after the handler has succeeded but before the store has recorded the success. To
// prevent that, record the message in the handler's own database transaction with dedupsql.Store.OnceFor, or store the offsets in that
// transaction (package txoffset).
//
// Leases use the store's clock. Setting that clock back does not prolong them. If the clock jumps ahead, leases and records expire early. A
// handler whose message was then claimed by another handler finds out at its next renewal ([ErrOvertaken]).
//
// # Keys and replays
//
// A message is identified by its generated ID, or by its topic together with an application-chosen ID or the key from [By]. After a group's
// offsets are reset, handled messages are still skipped. To process them again on purpose, pass another name to [New].
//
// # Implementation
//
// A lookup first checks an in-memory cache of the messages that this process handled recently. It then asks the store: SQL tables (package
// dedupsql) or Redis (package dedupredis).
//
// Main types: [Dedup], [Store]. Goroutines: none; a timer renews the lease of a slow handler. Files: none.
package dedup
