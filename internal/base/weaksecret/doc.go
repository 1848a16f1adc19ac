// Package weaksecret returns warnings for secrets that are short enough to be guessed. A secret must be long because one captured request
// signature or connection handshake lets an attacker test guesses offline.
package weaksecret
