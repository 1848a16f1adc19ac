// Package blocks compresses independent blocks with zstd, and caches expanded ones within a bound. Old segments and the archive both use it.
package blocks
