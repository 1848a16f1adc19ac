package shard

// Evict is a turn of runEvictions.
var Evict = (*Shard).evict
