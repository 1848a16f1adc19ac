package main

import (
	"fmt"
	"math/rand/v2"
)

// bodies returns what a producer sends in turn.
func (j job) bodies(producer int) [][]byte {
	source, count := rand.NewChaCha8([32]byte{byte(producer)}), max(batchSize, j.load.batch)
	if j.load.compressed || j.load.rate > 0 { // a batch has no body twice, and Kafka's client reads a body until it is acknowledged
		count = 4 * j.window
	}
	bodies := make([][]byte, count)
	for i := range bodies {
		if j.load.compressed {
			bodies[i] = order(rand.New(source), j.size)
		} else { // no system gains by compression
			bodies[i] = make([]byte, j.size)
			_, _ = source.Read(bodies[i]) // cannot fail
		}
	}
	return bodies
}

// order makes up an order in JSON, with as many items as fit into a size.
func order(r *rand.Rand, size int) []byte {
	b := fmt.Appendf(nil, `{"order":"%016x","customer":%d,"created":%d,"currency":"EUR","items":[`, r.Uint64(), r.IntN(1e7), 1.8e12+r.Int64N(1e9))
	for separator := ""; ; separator = "," {
		item := fmt.Sprintf(`%s{"sku":"SKU-%06d","quantity":%d,"price":%.2f,"warehouse":"depot-%d","state":"reserved"}`,
			separator, r.IntN(1e6), 1+r.IntN(5), 200*r.Float64(), r.IntN(12))
		if len(b)+len(item)+2 > size {
			return fmt.Appendf(b, "]%*s}", size-len(b)-2, "")
		}
		b = append(b, item...)
	}
}
