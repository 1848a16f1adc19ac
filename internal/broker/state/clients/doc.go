// Package clients knows who is connected: callers, their heartbeats and subscriptions, the subgroups of members that differ, queue
// locks, and the senders of half messages. Only the holders of locks are in the log; clients bring the rest back after a restart.
package clients
