// Package outbox durably stores messages that cannot be sent yet, and sends them when the servers are available. Messages with the same
// OrderKey are sent in order, and a topic with deduplication stores each message once.
//
// There are two ways to use an outbox, which can be combined:
//
//   - As a transactional outbox. The message is inserted into a table in the same transaction as a database change (package outboxsql), so
//     both are committed or neither is. [Outbox.Run] sends the message afterwards.
//   - As a fallback. [Outbox.Send] sends directly, and stores the message in the outbox if the send fails. The store can be a file (package
//     outboxfile) or a table.
//
// # Guarantees
//
//   - A message leaves the outbox only after a server has stored it. After a crash it is sent again with the same ID, so a topic with the
//     attribute dedup=unique-key stores it once. Consumers of other topics can use package dedup.
//   - Messages with the same topic and OrderKey form an ordering group, called a lane (see [Lane]). They are sent one at a time, in the
//     order in which they were added. A failed message blocks only the later messages of its group. A failing or slow topic does not block
//     other topics, however large its backlog is (see [Scanner]).
//   - Any number of processes may share a table. A process leases messages before it sends them, and no other process sends them meanwhile.
//   - A message that is rejected permanently, because it is invalid or damaged, does not block others. It stays in the store, with the
//     reason and with [Entry].Refused set, until Drop or Retry of the [Store] is called for it.
//
// Messages without an OrderKey are sent in no particular order. An outbox is not a queue for consumers.
//
// # Main types
//
// [Outbox] sends the messages. [Store] persists them, and has two implementations: outboxsql.Store and outboxfile.Store. The stored
// encoding of a message is in entry.go.
//
// Goroutines: only while Run runs. Files: only the store's.
package outbox
