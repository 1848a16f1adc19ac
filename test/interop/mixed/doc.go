// The command mixed has consumers of several kinds in one group: those of package client, Java's and the official ones for Go.
//
//	mixed -for 15s -go GOCLIENT -- java … metaq.interop.Member
//
// Members come and go while messages are sent, in one group that consumes concurrently and one that consumes in order, at the same time. All of
// them have to agree on who has which queue: they sort the members' ids, and share by the same rule.
//
// Members of the official clients are processes. They print a line for each message that they have handled, and leave when their input ends:
//
//	queue offset key client begin end
//
// Go's also say when they drop a queue, which they may have again before anybody has asked them:
//
//	lost queue client time
//
// The key is NAME/NUMBER, times are in microseconds since 1970. Files: member.go has the members, ledger.go what was sent and handled and
// what is wrong with it, owners.go who has which queue, group.go the course of events.
package main
