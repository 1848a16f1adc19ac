// Package doctest gives tests access to the manual, so that a package can check what the manual says about it.
//
// [Pages] reads the Markdown pages and splits them into prose and code blocks. [Generated] compares a generated section with its source, or
// rewrites it. The package's own tests check links, paths, quoted messages and Go names.
//
// Goroutines: none. Files: reads the pages; writes generated sections on request.
package doctest
