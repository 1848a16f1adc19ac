//go:build !linux || portable

package disk

// Describe knows no file systems outside Linux.
func Describe(string) (FileSystem, error) { return FileSystem{FreeFiles: -1}, nil }
