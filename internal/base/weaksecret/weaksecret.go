package weaksecret

import "fmt"

// The lengths below which a secret gets a warning, in bytes.
const (
	minKey     = 12 // as for a password
	minCluster = 24
)

// OfKey returns a warning if the secret of an access key is very short, and otherwise "".
func OfKey(secret string) string {
	return warning(secret, minKey, "the secret of the key", "replace the key with one that `metaq access key create` generates")
}

// OfCluster is OfKey for the cluster secret.
func OfCluster(secret string) string {
	return warning(secret, minCluster, "the cluster secret", "make one with `metaq cluster secret`")
}

func warning(secret string, least int, what, advice string) string {
	if secret == "" || len(secret) >= least {
		return ""
	}
	return fmt.Sprintf("%s has fewer than %d bytes, and may be guessed: %s", what, least, advice)
}
