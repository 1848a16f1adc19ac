// Package transactions ends transactions, asks producers about those that stay open, and gives up those that nobody decides.
package transactions
