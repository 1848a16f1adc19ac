// Package clock tells the time and the age of messages, although the machine's clock may jump or be wrong.
package clock
