// Package fuzzinput converts a fuzzer's bytes into requests that are almost valid. Random bytes fail the first validation, whereas a
// request with only one wrong field reaches deeper code. [Series] runs many inputs against one server.
package fuzzinput
