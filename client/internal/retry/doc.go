// Package retry sends the messages that a consumer has failed to handle back to their broker, which delivers them again later or makes them
// dead letters.
package retry
