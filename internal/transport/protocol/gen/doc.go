// Command gen generates zz_generated_*.go in the folder of package protocol from the definitions in that folder's defs/*.def: the constants
// and names of codes, and the typed headers with their Decode and Encode methods. `go generate ./internal/transport/protocol` runs it.
//
// parse.go reads and checks the definitions (defs/README.md explains their format), and emit.go writes Go code. The command has no flags
// and removes nothing: a generated file whose definitions are gone has to be deleted by hand, and this package's test reports such a file.
package main
