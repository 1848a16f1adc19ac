// Package keylock has a lock for each key, which takes memory only while it is held.
package keylock
