// Package lettercmd has the commands for dead letters: list, resend and dismiss.
package lettercmd
