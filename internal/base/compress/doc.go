// Package compress packs and unpacks message bodies as RocketMQ's clients do: with zlib, LZ4 or Zstandard. Encoders and decoders are pooled.
// It also compresses streams between nodes.
package compress
