package entry

// Rest is what Next has not returned: after an error, the run from the command on that is cut off.
func (r *Reader) Rest() []byte { return r.rest }
