package daemon

import (
	"regexp"
	"slices"

	"github.com/metaqio/metaq/internal/base/spelling"
)

var (
	// javaName matches the form of RocketMQ's keys. MetaQ's own names have no capital letters.
	javaName = regexp.MustCompile(`^[a-z][a-z\d]*[A-Z][A-Za-z\d]*$`)
	// aboutSecurity matches keys whose author expects some protection.
	aboutSecurity = regexp.MustCompile(`(^(acl|auth|tls|ssl)|Acl|ACL|Auth|Tls|TLS|Ssl|SSL)|(?i:secret|password|accesskey|encrypt|whitelist|secur)`)
)

// isIgnorable reports whether a key that nobody defines may be skipped. RocketMQ skips all of them, so real files contain keys of forks and
// of tutorials. A key that resembles one with an effect is probably a typing error, and stays an error.
func isIgnorable(p pair) bool {
	if !p.inProperties || !javaName.MatchString(p.key) || aboutSecurity.MatchString(p.key) {
		return false
	}
	near := misspelt(p.key)
	return near == "" || foreignKeys[near].ignored() || slices.ContainsFunc(internalKeys, func(known string) bool {
		return spelling.Distance(p.key, known) < spelling.Distance(p.key, near)
	})
}
