// Package storetest opens in-memory stores, so that a feature of the broker can be tested without the rest of the broker.
package storetest
