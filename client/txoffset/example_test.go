package txoffset_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/sqldb"
	"github.com/metaqio/metaq/client/txoffset"
)

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// One transaction updates a balance and the offset of the payments that it includes.
func Example() {
	c, err := client.New("127.0.0.1:9876")
	check(err)
	defer c.Close()
	db, err := sql.Open("sqlite", "file:shop.db?_pragma=busy_timeout(20000)") // import _ "modernc.org/sqlite", or your driver
	check(err)
	defer db.Close()
	ctx := context.Background()
	_, err = db.Exec("CREATE TABLE account (cents INTEGER); INSERT INTO account VALUES (0)")
	check(err)
	p, err := c.Producer()
	check(err)
	for range 10 {
		_, err := p.Send(ctx, &client.Message{Topic: "payments", Body: []byte("100")})
		check(err)
	}

	progress, err := txoffset.New(db, sqldb.SQLite, "ledger", txoffset.Isolation(sql.LevelSerializable))
	check(err)
	check(progress.Migrate(ctx))
	puller, err := c.Puller("ledger", client.Subscribe("payments", ""), client.FromFirst(), client.FromOwn(progress.Offset))
	check(err)
	var cents int
	for cents < 1000 {
		check(progress.Each(ctx, puller, 500, func(ctx context.Context, tx *sql.Tx, ms []*client.Delivery) error {
			_, err := tx.ExecContext(ctx, "UPDATE account SET cents = cents + ?", 100*len(ms))
			return err
		}))
		check(db.QueryRow("SELECT cents FROM account").Scan(&cents))
	}
	fmt.Println(cents)
	// Prints: 1000
}
