// Package blocks compresses independent blocks with zstd, and keeps decompressed blocks in a cache of limited size. Old log segments and
// the message archive in object storage both use it.
package blocks
