// Package salvage reads the data folder of a stopped node, and sends a cluster what that lacks: the node's spool and, after a takeover, the messages
// and XA branches behind the fork.
//
// Only what producers and consumers have sent is salvaged. What a broker derives from that, such as the delivery of a delayed message, is left to the
// new cluster. So the package keeps no state, and the folders of several nodes give each message once.
package salvage
