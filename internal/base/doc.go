// Package base groups small libraries that do not depend on the broker: counters, timers, units, text files, disk access, S3 buckets and
// memory budgets. Every other package may import these libraries.
package base
