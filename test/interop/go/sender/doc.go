// Command sender is a producer of Apache's Go client with default settings, for test/floods. It executes the commands start and send of
// test/interop/grpc. The name server is NAMESRV_ADDR.
package main
