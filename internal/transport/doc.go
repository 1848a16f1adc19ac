// Package transport contains the packages that move bytes between processes: the wire types and framing of RocketMQ's classic protocol, the
// event loop, and TLS. These packages decide nothing about messages.
package transport
