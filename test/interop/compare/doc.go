// Command compare measures the package client beside the official client for Go (rocketmq-client-go/v2), one after the other against the same server:
//
//	GOWORK=off go run . -server 127.0.0.1:9876 -rounds 3
//
// Both send messages of 100 bytes with 1,024 under way, then one by one, and consume them with the default settings of a push consumer. Allocations are
// those of the whole process. One machine runs it all, so compare ratios of one run.
package main
