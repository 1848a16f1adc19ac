// Command sender is a test producer that uses package client with default settings. The script test/floods/run also builds it against an
// earlier release. The program reads the JSON commands "start" and "send" from standard input, as test/interop/grpc/doc.go describes. The
// environment variable NAMESRV_ADDR has the name server's address.
package main
