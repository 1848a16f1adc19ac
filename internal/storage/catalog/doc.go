// Package catalog is the shared implementation of the configuration views: a table of named rows that commands put and delete. The table
// counts its changes, and tracks which rows have changed since the last checkpoint.
//
// The main type is [Table]. A view such as view/topic or view/group supplies a [Definition]: the row type, the commands that change a row,
// and the key prefix in the store.
//
// Readers hold the shard's state lock shared; folding holds it exclusively.
package catalog
