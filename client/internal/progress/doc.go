// Package progress keeps the offsets of a broadcast consumer in a local JSON file, which is replaced atomically.
package progress
