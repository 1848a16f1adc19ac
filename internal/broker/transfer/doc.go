// Package transfer groups the broker's packages that store messages which do not come directly from a client: imports from RocketMQ,
// messages salvaged from a former cluster, and sends that a node has spooled on its disk. One package also records backups.
package transfer
