package archive

const (
	minPieceBytes, maxPieceBytes = 256 << 10, 4 << 20
	// boundaryBits of the hash are zero at a boundary, which gives one in 512 KiB.
	boundaryBits = 19
)

// splitter cuts a stream at content-defined boundaries, so that a local change leaves the other pieces identical to those already stored.
type splitter struct {
	emit  func(piece []byte) error // the piece is valid until it returns
	piece []byte
	hash  uint64 // of the last 64 bytes
}

func (s *splitter) write(b []byte) error {
	for _, c := range b {
		x := (uint64(c) + 1) * 0x9e3779b97f4a7c15
		s.piece, s.hash = append(s.piece, c), s.hash<<1+(x^x>>29)*0xbf58476d1ce4e5b9
		if n := len(s.piece); n >= minPieceBytes && s.hash>>(64-boundaryBits) == 0 || n == maxPieceBytes {
			if err := s.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *splitter) flush() error {
	piece := s.piece
	s.piece = piece[:0]
	if len(piece) == 0 {
		return nil
	}
	return s.emit(piece)
}
