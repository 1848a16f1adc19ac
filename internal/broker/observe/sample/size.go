package sample

// Size is the space that stored messages take in one replica.
type Size struct {
	Bytes     int64 `json:"bytes" doc:"Of the stored messages with their headers and properties, in one replica."`
	Estimated bool  `json:"bytes_estimated,omitempty" doc:"A part of bytes is computed from the average size of the other messages."`
}

// Add adds the size of another queue or shard.
func (s *Size) Add(o Size) {
	s.Bytes += o.Bytes
	s.Estimated = s.Estimated || o.Estimated
}
