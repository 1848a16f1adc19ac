// Package audit keeps the newest changes that people have made to a shard: who, from where, before and after. They are records once there are users
// or an environment. Until then they are only in memory, so that the data folder keeps its format.
package audit
