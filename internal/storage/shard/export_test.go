package shard

// Evict is a turn of runEvictions.
var Evict = (*Shard).evict

// RunEvictions is a part of Run.
var RunEvictions = (*Shard).runEvictions

// Fail stops a shard as an error of its disk does.
var Fail = (*Shard).fail
