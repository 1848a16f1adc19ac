// Package timers delivers delayed messages when they are due, recalls them and lists them.
package timers
