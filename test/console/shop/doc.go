// Command shop runs the producers and consumers of a small web shop, for the console's browser tests and its screenshot.
//
// The command takes a server's address, prints "ready" when all clients are running, and runs until its standard input is closed. The group
// billing hangs on an order with the tag "poison". The group mailer fails on some notifications, but succeeds when they are resent. With
// the second argument "crowd", the command instead fills each list of the console with more than one page. With "kafka" and the address of
// the Kafka port, it runs a slow group of Kafka consumers.
package main
