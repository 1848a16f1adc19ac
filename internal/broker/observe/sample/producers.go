package sample

import "time"

// ProducerGroup is the send statistics of a producer group's connected clients.
type ProducerGroup struct {
	Name            string
	Members         int
	Messages, Bytes int64 // since the first of the clients connected; Bytes are those of the bodies

	Rate, ByteRate float64
}

func (g ProducerGroup) name() string { return g.Name }

// ProducerGroup finds a producer group; nil if none of its clients is connected.
func (s *Sample) ProducerGroup(name string) *ProducerGroup { return find(s.ProducerGroups, name) }

func (g *ProducerGroup) add(o *ProducerGroup) {
	g.Members = max(g.Members, o.Members) // a client connects to every shard
	g.Messages += o.Messages
	g.Bytes += o.Bytes
	g.Rate += o.Rate
	g.ByteRate += o.ByteRate
}

func (r *Reading) setProducerRates(before *Reading, over time.Duration) {
	pairs(r.ProducerGroups, before.ProducerGroups, func(g, was *ProducerGroup) {
		g.Rate, g.ByteRate = Rate(g.Messages, was.Messages, over), Rate(g.Bytes, was.Bytes, over)
	})
}
