// Package fuzzinput turns the bytes of a fuzzer into requests that are almost valid. Random bytes end at the first check; a request with one wrong
// field among many right ones reaches the code behind the checks. [Series] plays many inputs on one server.
package fuzzinput
