package daemon

import (
	"regexp"
	"strings"
)

// EnvPrefix begins the names of our environment variables.
const EnvPrefix = "METAQ_"

// serviceLink matches what Kubernetes adds to the environment for a service that happens to be called metaq….
var serviceLink = regexp.MustCompile(`_SERVICE_(HOST|PORT)(_\w+)?$|_PORT(_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)?$`)

func isServiceLink(name, value string) bool {
	if !serviceLink.MatchString(name) {
		return false
	}
	// METAQ_BROKER_PORT may be a setting or a service link; only links contain addresses with a scheme.
	if _, ours := byName[envSetting(name)]; ours {
		return strings.HasPrefix(value, "tcp://") || strings.HasPrefix(value, "udp://")
	}
	return true
}

// envSetting returns the setting that an environment variable names.
func envSetting(variable string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(variable, EnvPrefix)), "_", "-")
}

// environment adds METAQ_… variables. A name that is nearly that of a setting is refused, since a typo would go unnoticed otherwise;
// one that is like none belongs to a script or a tool (METAQ_ARGS, say), and is only named.
func (l *loader) environment(environ []string) {
	pairs := map[string]string{}
	for _, e := range environ {
		variable, value, _ := strings.Cut(e, "=")
		if variable == "NAMESRV_ADDR" && value != "" { // a shell that has it for its tools must not add a broker to that cluster
			l.remarks = append(l.remarks, variable+": is for clients and tools; a server registers only with those of METAQ_NAMESERVERS or namesrvAddr")
		}
		if !strings.HasPrefix(variable, EnvPrefix) || isServiceLink(variable, value) {
			continue
		}
		name := envSetting(variable)
		if _, ours := byName[name]; !ours && (misspelt(name) == "" || name == "bin") { // METAQ_BIN is for the JUnit extension
			l.remarks = append(l.remarks, variable+": is no setting, and was left alone")
			continue
		}
		pairs[name] = value
	}
	l.named(pairs, func(key string) string {
		return EnvPrefix + strings.ToUpper(strings.ReplaceAll(key, "-", "_"))
	})
}
