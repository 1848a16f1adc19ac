// Package minheap has a typed binary heap. It moves elements exactly as container/heap does, so equal elements leave in the same order.
// Replicas that apply the same log rely on that order being deterministic.
package minheap
