//go:build !portable

package commitlog

// mapsFiles says whether this build maps segments into memory.
const mapsFiles = true
