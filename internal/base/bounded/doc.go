// Package bounded refuses oversized input before memory is spent on it. Streams are limited by their bytes. JSON is limited by its number
// of values, because a few bytes of JSON can decode to hundreds of bytes. docs/reference/floods.md lists the limits.
package bounded
