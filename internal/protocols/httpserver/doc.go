// Package httpserver is a node's HTTP/1 server. It serves metrics, health and readiness probes, an index page and, if enabled, profiles.
// It also mounts the HTTP API and the console. The package has no messaging logic.
//
// Every port of a node accepts HTTP: the server of RocketMQ's classic protocol (package remoting) recognises HTTP by the first bytes, and
// passes the connection to [Server.ServeConn]. The http.Server started by [Server.Run] then serves the connection, with one goroutine for
// each connection.
//
//	/                 the index page
//	/api/, /console/  handled by Options.API
//	/metrics          handled by Options.Metrics
//	/healthz          200 while the process runs and its shard has not failed, else 503 with the reason
//	/readyz           200 while sends are accepted, else 503 with the reason
//	/transactions     open transactions, selected by the parameters group, after (a log position) and limit
//	/timers           delayed messages that are not yet delivered
//	/debug/pprof/…    profiles, only for clients on the same machine and with the setting profiling
//
// Errors are JSON: {"error":"not-found","message":"…"}.
package httpserver
