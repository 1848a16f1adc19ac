// Package pulling serves consumers that read a queue from an offset of their choice, and decides whose commits count.
package pulling
