package frame

import "fmt"

// Limits bound the size of one frame, and with it the memory of a [Parser].
type Limits struct {
	// Head counts the command and the headers as they are sent, with all line ends and the empty line.
	Head Limit
	// Body does not count the final NUL.
	Body Limit
}

// Limit is a largest size. Zero allows no bytes.
type Limit struct {
	Bytes int
	Name  string // for errors, such as the name of a setting
}

func (l Limit) exceededBy(what string) error {
	return fmt.Errorf("%w: more than %d bytes of %s (%s)", ErrTooLarge, l.Bytes, what, l.Name)
}
