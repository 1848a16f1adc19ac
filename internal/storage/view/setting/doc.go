// Package setting is the view of the text values, by scope and name, that the name servers of a cluster store in the log instead of in
// files. It folds the PutSetting commands that have a scope, and does not interpret the values.
package setting
