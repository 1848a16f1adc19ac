// Package base contains small libraries that know nothing of brokers: counters, timers, units, text files, disks, buckets and memory
// budgets. Every other folder may import them.
package base
