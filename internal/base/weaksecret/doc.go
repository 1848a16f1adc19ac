// Package weaksecret words the warnings of secrets that are short enough to be guessed. One recorded signature or handshake lets anybody try guesses offline.
package weaksecret
