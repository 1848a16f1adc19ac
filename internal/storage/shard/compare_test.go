package shard

func init() { invariants = true }
