// Package accesscmd is `metaq access` and `metaq audit`: users, sessions and tokens, and who changed what.
package accesscmd
