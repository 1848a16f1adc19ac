// Package outbox keeps messages that cannot be sent yet, and sends them when the service is there: in order for each key, and once where the topic
// stores each message once. What it keeps survives the process.
//
// There are two ways to use it, also together:
//
//   - A message belongs to a change in a database. It is put into a table in the same transaction (package outboxsql), so both are there or neither,
//     and [Outbox.Run] sends it afterwards.
//   - A message would be sent directly, and must not be lost when that fails. [Outbox.Send] puts it into the outbox then (package outboxfile keeps one
//     in a file; tables do as well).
//
// # What it promises
//
//   - A message leaves the outbox when a server has it, and not before. Whatever dies in between, it is sent again, with the same id: a topic with the
//     attribute dedup=unique-key stores it once. See package dedup for consumers that get it from a topic without.
//   - Messages with the same topic and OrderKey are sent one after the other, in the order in which they were put there. One that fails holds up those
//     behind it, and nobody else. A topic that fails or is slow holds up only itself, however many messages wait for it (see [Scanner]).
//   - Any number of processes may share a table. None sends what another has in hand.
//   - What a server will never take is set aside with the reason ([Entry].Refused), and does not hold up others. It stays until it is dropped or retried.
//
// # What it does not
//
// It makes no order among messages without an OrderKey, and is no queue for consumers.
//
// # Main types
//
// [Outbox] sends; [Store] keeps, and has two implementations: outboxsql.Store and outboxfile.Store. entry.go is how a message is written down.
//
// Goroutines: those of Run while it runs. Files: those of the store.
package outbox
