// Package keylock provides one mutex for each key. A key takes memory only while it is locked.
package keylock
