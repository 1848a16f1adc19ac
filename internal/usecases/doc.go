// Package usecases holds what the server does beyond one shard: administration, users, approval, alarms, metrics, backups and spools.
// A use case admits its caller, works on plain types, and knows no protocol. The HTTP API and the console call it.
package usecases
