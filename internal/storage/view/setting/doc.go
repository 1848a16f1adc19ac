// Package setting is the view of what the name servers of a cluster keep in place of their files: text values by scope and name. It folds the PutSetting commands
// that have a scope, and does not know what they mean.
package setting
