// Package clock provides the broker's time and the ages of messages, and protects both against a machine clock that jumps or is wrong.
package clock
