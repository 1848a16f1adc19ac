// Package outboxsql stores an outbox in the application's database: PostgreSQL, MySQL or SQLite, with any database/sql driver.
//
//	tx, err := db.BeginTx(ctx, nil)
//	// … the change: an order, a payment …
//	err = store.Put(ctx, tx, &client.Message{Topic: "orders", Body: body})
//	err = tx.Commit() // commits both the change and the message, or neither
//	box.Wake()
//
// Messages with the same OrderKey are sent in the order of the calls to Put. If concurrent transactions change the same row, each should
// change the row first and call Put afterwards. The messages are then in the order of the changes.
//
// # Tables
//
// The table metaq_outbox has one row for each unsent message; [Table] changes the name. Messages with the same topic and OrderKey form an
// ordering group, called a lane (see outbox.Lane). The lanes are hashed into 64 partitions; the column slot has the number of a row's
// partition.
//
// The table metaq_outbox_slots has one row for each partition, which records the partition's lease. A process leases the partitions of the
// oldest messages, sends the messages, and releases the leases. Any number of processes can therefore send at once while each lane stays in
// order.
//
// [Store.Migrate] creates and upgrades the tables; [Schema] returns the statements for use with your own migration tool.
//
// Leases use the database's clock. If that clock is set back, leases start over. If it jumps ahead, leases end early, and two processes may
// send the same message, with the same ID.
//
// Goroutines: none. Files: none.
package outboxsql
