// Package outboxsql keeps an outbox in tables of the application's own database: PostgreSQL, MySQL or SQLite, by any driver of database/sql.
//
//	tx, err := db.BeginTx(ctx, nil)
//	// … the change: an order, a payment …
//	err = store.Put(ctx, tx, &client.Message{Topic: "orders", Body: body})
//	err = tx.Commit() // both are there now, or neither
//	box.Wake()
//
// Messages with the same OrderKey leave in the order of Put. Where two transactions race for the same thing, that is the order of their changes if each
// changes the thing first, and puts the message afterwards.
//
// # Tables
//
// metaq_outbox has a row for each message that has not been sent yet (named otherwise by [Table]), metaq_outbox_slots 64 rows: a slot is an equal part of
// all lanes. Who sends leases the slots of the oldest messages, sends them, and gives the slots back, so that any number of processes share the
// work, and lanes stay in order. [Store.Migrate] makes the tables and changes them for newer versions; [Schema] gives the statements to those who do so
// themselves. The clock for leases is the database's. When it is set back, leases begin anew; when it jumps ahead they end early, and two
// processes may send the same message, with the same id.
//
// Goroutines: none. Files: none.
package outboxsql
