// Command mixed tests consumers of several clients in one group: package client, the Java client and the official Go client.
//
//	mixed -for 15s -go GOCLIENT -- java … metaq.interop.Member
//
// Members join and leave while messages are sent. Two groups run at the same time: one consumes concurrently, and one in order. All members
// must agree on the owner of each queue, so they sort the member IDs and divide the queues by the same rule.
//
// Members that use an official client are separate processes. Each process prints a line for each handled message, and leaves the group
// when its input ends:
//
//	queue offset key client begin end
//
// Members that use the official Go client also report each queue that they drop, because they may regain it before the next query:
//
//	lost queue client time
//
// The key is NAME/NUMBER, and times are in microseconds since 1970. member.go runs the members, ledger.go records and checks the sent and
// handled messages, owners.go tracks the owners of the queues, and group.go drives the test.
package main
