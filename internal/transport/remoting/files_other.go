//go:build !unix || portable

package remoting

// maxFiles is how many files the process may have open, 0 when that is not known.
func maxFiles() int { return 0 }
