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
//   - A message that is rejected permanently, because it is invalid or damaged, stays in the store, with the reason and with
//     [Entry].Refused set. It blocks the later messages of its group until Drop or Retry of the [Store] is called for it.
//
// Messages without an OrderKey are sent in no particular order. An outbox is not a queue for consumers.
//
// # Failing topics
//
// The relays of Go and Java use the same two cursors. One reads new messages, and moves past rows that cannot be sent. The other, the retry
// scan, reads those rows, 5,000 at a time. Between two scans the relay pauses nine times as long as the last one has worked without
// success: from 1 s to [Rest].
//
//   - When 32 first attempts of a topic fail in a row, each retry scan probes the topic with a small batch, until one succeeds.
//   - When 500 retries of a topic fail in a row, the next retry scan continues with the topic's other failed keys.
//   - When a send has no answer after 1 s, its batch ends and releases its partitions. A topic with 500 such sends starts no more.
//   - A backlog that leaves slowly, or fails in part, is sent by the retry scan, which shares the time equally with new messages.
//   - While rows are stuck, a transaction that commits after 1,000 newer rows is found by the next retry scan.
//
// # Main types
//
// [Outbox] sends the messages. [Store] persists them, and has two implementations: outboxsql.Store and outboxfile.Store. The stored
// encoding of a message is in entry.go.
//
// Goroutines: only while Run runs. Files: only the store's.
package outbox
