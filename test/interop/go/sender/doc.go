// Command sender is a producer and a consumer of Apache's Go client, for test/floods. It executes the commands start, send, fail and mend of
// test/interop/grpc. The name server is NAMESRV_ADDR.
package main
