// Package weaksecret returns warnings for secrets that are short enough to be guessed. One recorded signature or handshake lets an attacker
// test guesses offline.
package weaksecret
