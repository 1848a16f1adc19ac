// Package archtest checks that the code has the structure that docs/ARCHITECTURE.md describes.
//
// The package contains only tests. The tests list the workspace's packages with `go list`, parse the sources, and fail with an
// explanation when
//
//   - a package imports its own layer or a higher one (table layers), or is missing in the table;
//   - a top-level folder of internal imports a later one (list folders);
//   - a large library is imported by a package other than its owner (table owners), or a public package depends on it;
//   - go.mod requires what the product does not need, or a file of tests is outside the workspace;
//   - a package has no doc.go with a package comment;
//   - an if statement has an initializer that its condition does not test;
//   - a file of any kind has more than 1 MiB, in the work tree, the index or a commit, unless git ignores it;
//   - a test calls time.Sleep, or a comment flags unfinished work;
//   - the API of a public package differs from docs/api.txt (-update rewrites that file);
//   - the encoding of an operation between nodes differs from testdata/operations.txt (-update adds lines, and removes none);
//   - testdata/cases.md names a test that is not there, or lacks one that replays a case.
//
// The tests do not check style (`make lint` does) or modules outside go.work (tools, official clients).
// Test files may import any package, except that the owners of large libraries still apply.
//
// The rules are plain functions over a list of packages, and are tested themselves against made-up packages (rules_test.go).
// To add a package: give it a line in the table of layers_test.go, a doc.go, and a line in docs/ARCHITECTURE.md.
//
// Goroutines: none. Files: reads the module's sources; writes docs/api.txt and testdata/operations.txt with -update.
package archtest
