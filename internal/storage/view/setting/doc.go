// Package setting is the view (state computed from a shard's log) of text values by scope and name. A cluster's name servers store their
// configuration there instead of in files. The view applies the PutSetting log commands that have a scope, and does not interpret the
// values.
package setting
