// Package gate decides, before a pull or a pop reads, whether its group may take messages now and how many. A request that may not is held: it
// waits in its long poll, and arrivals do not wake it.
package gate
