package refusal

// ErrAbandoned refuses a change whose client has closed its connection, or its own side of it, before a node of a cluster began the change.
var ErrAbandoned = New(Unavailable, "the connection was closed before the request was served, so it was dropped: keep the connection open until the answer arrives")
