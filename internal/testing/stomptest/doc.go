// Package stomptest is a small client of STOMP for tests, which see each frame that the server sends. Headers are given as names and values
// in turn.
package stomptest
