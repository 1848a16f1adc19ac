// Package registry makes topics, groups and light queues when they are first needed, and those that every broker has.
package registry
