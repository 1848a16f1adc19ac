// Command sender is a test producer and consumer that uses Apache's Go client, for test/floods. The program reads the JSON commands
// "start", "send", "fail" and "mend" from standard input, as test/interop/grpc/doc.go describes. The environment variable NAMESRV_ADDR has
// the name server's address.
package main
