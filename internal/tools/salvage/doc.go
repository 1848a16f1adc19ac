// Package salvage reads the data folder of a node that a takeover has given up, and sends the messages behind the fork to the new cluster.
//
// Only what producers and consumers have sent is salvaged. What a broker derives from that, such as the delivery of a delayed message, is left to the
// new cluster. So the package keeps no state, and the folders of several nodes give each message once.
package salvage
