// Package delivery is the folder of the part of the broker that moves messages between clients and the log: sends, pulls, pops, retries,
// delayed messages and transactions.
package delivery
