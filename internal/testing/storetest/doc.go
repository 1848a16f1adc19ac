// Package storetest opens stores for the tests of the broker's features.
// So a feature is tested without the rest of the broker.
package storetest
