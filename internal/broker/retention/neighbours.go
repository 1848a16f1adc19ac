package retention

import "math"

// neighbour is the log of another shard on the same disk: see sizes.
type neighbour struct{ total, most int64 }

func (s *Service) neighbours() (list []neighbour) {
	if logs := s.store.Config().Logs; logs != nil {
		for _, l := range logs() {
			if l != s.store.Shard.Log() {
				total, most := sizes(l.Segments())
				list = append(list, neighbour{total, most})
			}
		}
	}
	return list
}

// shareOf is how many of the bytes that the disk needs are given up by a log that can spare most. It is none if all logs together cannot spare
// enough. Only the largest gives, and no more than its part: the next look finds who is largest then.
func shareOf(needed, most int64, others []neighbour) int64 {
	all := most
	for _, other := range others {
		if all += other.most; other.most > most {
			return 0
		}
	}
	if needed <= 0 || needed > all {
		return 0
	}
	return int64(math.Ceil(float64(needed) * (float64(most) / float64(all))))
}
