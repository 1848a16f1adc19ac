// Package fallback carries out changes of topics and groups with RocketMQ's own requests, for servers that have no use cases for the commands:
// Apache RocketMQ, older releases, and independent brokers behind one name server.
package fallback
