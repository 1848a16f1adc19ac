// Package txoffset stores a consumer group's offsets in the application's database, in the same transaction as the changes that the
// messages cause. Each message therefore affects the database exactly once, even after a crash. Typical uses are balances, counters, and
// copying an ordered log into tables.
//
//	progress, err := txoffset.New(db, sqldb.Postgres, "ledger")
//	err = progress.Migrate(ctx)
//	puller, err := c.Puller("ledger", client.Subscribe("payments", ""), client.FromFirst(), client.FromOwn(progress.Offset))
//	for ctx.Err() == nil {
//		err := progress.Each(ctx, puller, 500, func(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error {
//			// … all changes, in tx …
//		})
//	}
//
// # Guarantees
//
// [Progress.Each] passes a message to its callback until one transaction with that message commits, and never afterwards. This is also true
// during a rebalance: two members that briefly read the same queue cannot both commit. The messages of a queue arrive in order.
//
// The package works only with a client.Puller. A client.Consumer runs its handlers concurrently, so no single offset describes their
// progress; use package dedup with a Consumer.
//
// # Table
//
// The table metaq_offsets has one row for each group and queue, with the next offset. [Table] changes the name.
//
// The package starts no goroutines and writes no files.
package txoffset
