// Package breaker notices that most first deliveries to a group fail. If the group asks for it, delivery is then held and probed with growing
// pauses, so messages wait in their queues and keep their attempts. Each shard decides by itself.
package breaker
