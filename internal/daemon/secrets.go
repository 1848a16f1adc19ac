package daemon

import "slices"

// secretSettings are those whose values have a secret.
var secretSettings = []string{"cluster-secret", initialUser, nameserversKey}

// recordSecretFile remembers a file that contains a secret, even if a later source replaces the value.
func (l *loader) recordSecretFile(p pair, setting string) {
	if p.file != "" && p.value != "" && slices.Contains(secretSettings, setting) && !slices.Contains(l.secretFiles, p.file) {
		l.secretFiles = append(l.secretFiles, p.file)
	}
}
