// Package compress compresses and decompresses message bodies as RocketMQ's clients do: with zlib, LZ4 or Zstandard. Encoders and decoders
// are pooled. The package also compresses streams between nodes.
package compress
