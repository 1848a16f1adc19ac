// Package confirm makes a confirmation act on what it has shown, and only once. The console and the HTTP API share it.
//
// A [State] is the identity and the configuration of an object as somebody has seen it. It travels with the form or as an ETag, and a change
// is refused with the differences if the object has another state by then. [Once] answers a repeated request with the first answer.
package confirm
