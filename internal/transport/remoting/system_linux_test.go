//go:build !portable

package remoting

// hasLoops says whether this build has event loops.
const hasLoops = true
