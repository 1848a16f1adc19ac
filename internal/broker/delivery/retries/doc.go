// Package retries gives a group again what it could not consume, or puts it among its dead letters.
package retries
