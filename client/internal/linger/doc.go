// Package linger collects a producer's messages into batches for a fixed time, if the producer has the option Linger. In contrast, package
// merge needs no option, and batches only while the producer is busy.
package linger
