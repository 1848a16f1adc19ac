// Package wire is the protocol on the connections between nodes, and from an administration command to a node.
//
// A connection begins with mutual authentication (package handshake). The dialer then names the purpose of the stream in a [Hello], and the
// acceptor accepts or refuses it. A stream with [PurposeCall] carries one [Request] and its answer.
//
// After the handshake everything travels in chunks: a length (u32, big-endian) and that many bytes. Hellos, requests and answers are one
// chunk of JSON each. Their field names are part of the protocol between releases.
package wire
