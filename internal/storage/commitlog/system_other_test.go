//go:build !linux || portable

package commitlog

const mapsFiles = false
