// Package archtest checks that the code has the structure that docs/ARCHITECTURE.md describes.
//
// The package contains only tests. The tests list the workspace's packages with `go list`, parse the sources, and fail with an
// explanation when
//
//   - a package imports its own layer or a higher one, or is missing from the table of layers (layers_test.go);
//   - a top-level folder of internal imports one that comes later in the list in folders_test.go;
//   - a large third-party library is imported by a package that libraries_test.go does not allow to import it, or by a public package, even
//     indirectly;
//   - go.mod requires what the product does not need, or a test file is outside the modules of go.work;
//   - a package has no doc.go with a package comment;
//   - an if statement has an init statement whose result its condition does not use;
//   - the broker's code branches on the name of a protocol, or a protocol's code starts a goroutine without using base/panics;
//   - a file of any kind has more than 1 MiB, in the work tree, the index or a commit, unless git ignores it;
//   - a test calls time.Sleep, or a comment flags unfinished work;
//   - the API of a public package differs from docs/api.txt (-update rewrites that file);
//   - the encoding of an operation between nodes differs from testdata/operations.txt (-update adds lines, and removes none);
//   - testdata/cases.md, which maps bug reports of other brokers to the tests that reproduce them, names a test that does not exist or
//     omits such a test.
//
// The tests do not check style (`make lint` does) or modules outside go.work (tools, official clients). Test files may import any package,
// but the restrictions on large libraries apply to them too.
//
// The rules are plain functions over a list of packages, and are tested themselves against made-up packages (rules_test.go).
// To add a package: give it a line in the table of layers_test.go, a doc.go, and a line in docs/ARCHITECTURE.md.
//
// Goroutines: none. Files: reads the module's sources; writes docs/api.txt and testdata/operations.txt with -update.
package archtest
