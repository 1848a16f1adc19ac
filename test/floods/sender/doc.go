// Command sender is a producer of package client with default settings, which test/floods/run also builds in the tree of an earlier release.
// It executes the commands start and send of test/interop/grpc. The name server is NAMESRV_ADDR.
package main
