// Command compare benchmarks package client and the official Go client (rocketmq-client-go/v2), one after the other on the same server:
//
//	GOWORK=off go run . -server 127.0.0.1:9876 -rounds 3
//
// Both clients send messages of 100 bytes, first with 1,024 in flight and then one at a time, and consume them with a push consumer's
// default settings. Allocations are counted for the whole process. Everything runs on one machine, so compare only ratios within one run.
package main
