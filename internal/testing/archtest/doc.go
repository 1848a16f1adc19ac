// Package archtest checks that the code has the structure that docs/ARCHITECTURE.md describes.
//
// It has no code of its own, only tests. They list the workspace's packages with `go list`, read the sources with go/parser and fail with
// the reason when
//
//   - a package imports its own layer or a higher one (table layers), or is missing in the table;
//   - a top-level folder of internal imports a later one (list folders);
//   - a big library is imported by another package than its owner (table owners), or reaches the public packages at all;
//   - go.mod requires what the product does not need, or a file of tests is outside the workspace;
//   - a package has no doc.go with a package comment;
//   - an if statement has an initializer that its condition does not test;
//   - a file of any kind has more than 1 MiB, in the work tree, the index or a commit, unless git ignores it;
//   - a test calls time.Sleep, or a comment promises work instead of doing it;
//   - a public package declares something else than docs/api.txt says (-update writes that);
//   - an operation between nodes is encoded otherwise than testdata/operations.txt says (-update adds lines, and removes none);
//   - testdata/cases.md names a test that is not there, or lacks one that replays a case.
//
// What it does not do: judge style (golangci-lint does, `make lint`) or look into modules outside go.work (tools, official clients).
// Imports of test files are free, except for the owners of big libraries.
//
// The rules are plain functions over a list of packages, and are tested themselves against made-up packages (rules_test.go).
// To add a package: give it a line in the table of layers_test.go, a doc.go, and a line in docs/ARCHITECTURE.md.
//
// Goroutines: none. Files: reads the module's sources; writes docs/api.txt and testdata/operations.txt when it is told to.
package archtest
