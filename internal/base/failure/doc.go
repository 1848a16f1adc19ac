// Package failure defines the format in which a consumer says why it could not process a message, and when it wants the next attempt.
package failure
