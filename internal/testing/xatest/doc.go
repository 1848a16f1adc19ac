// Package xatest makes XA requests for tests, as a transaction manager would.
package xatest
