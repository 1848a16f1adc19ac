// Package transfer groups the broker's packages that store messages which do not come directly from a client: messages imported from
// RocketMQ (importing), messages recovered from the disks of a failed cluster (salvaging), and sends that a node buffered on its disk while
// it reached no leader (spooled). Package backups records when backups and restores took place.
package transfer
