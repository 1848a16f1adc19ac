package dedupredis_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/metaqio/metaq/client/dedup"
	"github.com/metaqio/metaq/client/dedup/dedupredis"
)

// The first caller gets the lease. Other callers see the work as taken, and later as done. Package dedup claims each message in this way.
func ExampleNew() {
	r := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"})
	defer r.Close()
	store, err := dedupredis.New(r, dedupredis.Keep(24*time.Hour))
	check(err)

	ctx := context.Background()
	claim := func(who string) dedup.State {
		state, err := store.Claim(ctx, "billing/order 7", who, time.Minute)
		check(err)
		return state
	}
	fmt.Println(claim("one") == dedup.Mine, claim("two") == dedup.Taken)
	check(store.Finish(ctx, "billing/order 7", "one"))
	fmt.Println(claim("two") == dedup.Done)
	// Prints:
	// true true
	// true
}

// check stands for what a program does with its errors.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
