// Package refusal says why a request was refused, in words of no protocol. A door turns a [Reason] into its own code.
package refusal
