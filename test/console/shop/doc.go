// Command shop is the producers and consumers of a small web shop, for the console's browser tests and its picture.
//
// It takes a server's address, prints "ready" when all are at work, and runs until its standard input is closed. The group
// billing hangs on an order with the tag "poison", and mailer fails on some notifications, but not once they are sent again.
// With the second argument "crowd" it instead fills each list of the console with more than a page.
// With "kafka" and the address of Kafka's port it runs a slow group of Kafka's consumers.
package main
