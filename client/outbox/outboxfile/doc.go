// Package outboxfile stores an outbox in a local file. It is for programs that have no database, or whose messages are not part of a
// database transaction.
//
//	store, err := outboxfile.Open("/var/lib/shop/outbox")
//	defer store.Close()
//	box, err := outbox.New(producer, store)
//	go box.Run(ctx)
//	sent, kept, err := box.Send(ctx, m)
//
// Added messages are synced to disk and survive a power cut. Only one process can open the file at a time; `metaq outbox` can inspect it
// while no other process has it open. The file never shrinks.
//
// # File format
//
// The file is a go.etcd.io/bbolt database with these buckets:
//
//   - messages: sequence number → the time added (in ms), the ordering group (see outbox.Lane), and the message.
//   - troubles: sequence number → the results of failed attempts, as JSON.
//   - lanes: an index with the ordering group and sequence number of each message that has an OrderKey.
//   - totals: the number of messages and their total size.
//
// Numbers are big-endian, so that the oldest message sorts first. Leases and retry times are kept only in memory.
//
// Goroutines: none. Files: the outbox file.
package outboxfile
