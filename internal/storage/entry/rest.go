package entry

// Rest returns the bytes that Next has not consumed. After an error, they begin with the truncated command.
func (r *Reader) Rest() []byte { return r.rest }
