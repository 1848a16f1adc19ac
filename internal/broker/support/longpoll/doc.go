// Package longpoll keeps the requests that wait for messages, with their deadlines. A waiting request is a struct in a [List], not a
// goroutine.
package longpoll
