//go:build !linux || portable

package remoting

const hasLoops = false
