// Package accesscmd implements `metaq access` (users, sessions, tokens, keys and rules), `metaq audit` (the record of changes), and `metaq
// login`, `metaq logout` and `metaq context` (saved logins).
package accesscmd
