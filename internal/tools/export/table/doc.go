// Package table writes messages as the rows of a Parquet file, and reads them back, even after another program has rewritten the file.
// docs/guides/export.md lists the columns.
//
// The Parquet library trusts the counts and lengths in a file, so a few bytes can make it allocate gigabytes. The reader therefore checks
// the footer and each page before the library decodes them, and reads only the columns that are needed to send the messages again.
package table
