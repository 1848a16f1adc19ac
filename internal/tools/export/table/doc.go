// Package table writes messages as the rows of a Parquet file, and reads them from such a file, also after another program has rewritten it.
// docs/export.md lists the columns.
package table
