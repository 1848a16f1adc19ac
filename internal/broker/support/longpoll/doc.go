// Package longpoll keeps requests that wait for messages, with their deadlines. A request that waits is a struct in a [List], not a
// goroutine.
package longpoll
