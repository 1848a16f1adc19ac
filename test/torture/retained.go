package torture

const retainedName = "long retention"

// The topics are kept for ever. Unless the seed also has an archive, each replica copies their messages before it deletes a segment.
func init() {
	register(feature{name: retainedName, rare: true, traits: Expires, operate: advanceLogs})
}
