// Package setting is the view (state computed from a shard's log) of string values, each identified by a scope (a namespace) and a name. A
// cluster's name servers store their configuration in this view instead of in files. The view applies the PutSetting log commands that have
// a scope, and does not interpret the values.
package setting
