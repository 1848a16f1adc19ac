// Package exportcmd is the command `metaq export`, which copies a topic into Parquet files for offline analysis.
package exportcmd
