// Package state is the folder of the part of the broker that gives the other packages their view of a shard: transactions on the views,
// small tables, topics made on demand, and connected clients.
package state
