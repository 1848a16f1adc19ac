// Package readgate decides, before a pull or a pop reads, whether its group may take messages now and how many. A request that may not is held: it
// waits in its long poll, and arrivals do not wake it.
//
// A held request asks again at the time that the gate has named, or after a second. It ends like a request at the end of its queue.
package readgate
