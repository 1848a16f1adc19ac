// Package delivery groups the broker's packages that move messages between clients and the log: sends, pulls, pops (receives with a lease),
// retries, delayed messages and transactions.
package delivery
