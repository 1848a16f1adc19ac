// Package usecases contains the server's features that span shards: administration, users, approval, alarms, metrics, backups and
// store-and-forward. A use case is one operation of such a feature. It authorizes its caller, works on plain types, and depends on no
// protocol. The HTTP API and the console call the use cases.
package usecases
