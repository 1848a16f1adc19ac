// Package linger collects a producer's messages into batches for a fixed time, as the option Linger asks. Package merge batches without being asked, and
// only while the producer is busy.
package linger
