package daemon

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// SignOn contains the settings of single sign-on.
type SignOn struct {
	OIDCIssuer, OIDCClientID, OIDCClientSecretFile string
	OIDCScopes                                     []string
	OIDCNameClaim, OIDCGroupsClaim                 string
	OIDCCredentialTime                             time.Duration
	OIDCRoles                                      map[string]string // by group
}

const signOnGroup = "Single sign-on"

// signOnSettings are not reloadable, because they say where the server connects and whom it trusts.
var signOnSettings = []Setting{
	{
		Name: "oidc-issuer", Group: signOnGroup,
		Help:    "Issuer URL of the OpenID Connect provider for [single sign-on](../operations/console.md#single-sign-on), exactly as the provider writes it.",
		binding: webURL(func(s *Settings) *string { return &s.OIDCIssuer }),
	}, {
		Name: "oidc-client-id", Group: signOnGroup,
		Help:    "ID of this server as a client of the provider.",
		binding: optionalText(func(s *Settings) *string { return &s.OIDCClientID }),
	}, {
		Name: "oidc-client-secret-file", Group: signOnGroup,
		Help:    "File with the client's secret. A public client has none.",
		binding: optionalText(func(s *Settings) *string { return &s.OIDCClientSecretFile }),
	}, {
		Name: "oidc-roles", Group: signOnGroup,
		Help:    "List of `GROUP=ROLE`. A person gets the highest role of their groups, and is refused without one. The group `*` is everybody.",
		binding: bind("text", func(s *Settings) *map[string]string { return &s.OIDCRoles }, parseGroupRoles, formatGroupRoles),
	}, {
		Name: "oidc-groups-claim", Group: signOnGroup, Default: "groups",
		Help:    "Claim with a person's groups. Dots lead into an object, as in `realm_access.roles`.",
		binding: text(func(s *Settings) *string { return &s.OIDCGroupsClaim }),
	}, {
		Name: "oidc-name-claim", Group: signOnGroup, Default: "preferred_username",
		Help:    "Claim that becomes the user's name. Choose one that people cannot change themselves.",
		binding: text(func(s *Settings) *string { return &s.OIDCNameClaim }),
	}, {
		Name: "oidc-credential-time", Group: signOnGroup, Default: "720h",
		Help:    "A person's keys and tokens end this long after the last sign-in.",
		binding: duration(func(s *Settings) *time.Duration { return &s.OIDCCredentialTime }, time.Hour, 365*24*time.Hour),
	}, {
		Name: "oidc-scopes", Group: signOnGroup, Default: "profile,email",
		Help: "Scopes to ask for besides `openid`. Some providers send groups only with the scope `groups`.",
		binding: bind("text", func(s *Settings) *[]string { return &s.OIDCScopes },
			func(v string) ([]string, error) { return append([]string(nil), listItems(v)...), nil }, func(list []string) string { return strings.Join(list, ",") }),
	},
}

// groupRole matches the first item of oidc-roles. A group may have spaces, and commas and equal signs as in LDAP's names, but no semicolon.
var groupRole = regexp.MustCompile(`^([^;]+?)\s*=\s*(viewer|developer|operator|administrator)(?:[\s,;]+|$)`)

func parseGroupRoles(v string) (roles map[string]string, err error) {
	for v = strings.TrimSpace(v); v != ""; {
		m := groupRole.FindStringSubmatch(v)
		if m == nil || roles[m[1]] != "" || strings.Contains(m[1], "=") && !isLDAPName(m[1]) {
			return nil, errors.New("write GROUP=ROLE once for each group, with ; between them; the roles are viewer, developer, operator and administrator")
		}
		if roles == nil {
			roles = map[string]string{}
		}
		roles[m[1]], v = m[2], v[len(m[0]):]
	}
	return roles, nil
}

// isLDAPName tells cn=ops,dc=example from a list with a mistyped role, in which the last part has no value.
func isLDAPName(group string) bool {
	return !slices.ContainsFunc(strings.Split(group, ","), func(part string) bool { return !strings.Contains(part, "=") })
}

func formatGroupRoles(roles map[string]string) string {
	var items []string
	for _, group := range slices.Sorted(maps.Keys(roles)) {
		items = append(items, group+"="+roles[group])
	}
	return strings.Join(items, ";")
}

func (s Settings) validateSignOn(fail func(format string, args ...any)) {
	if s.OIDCIssuer == "" {
		if s.OIDCClientID != "" || s.OIDCClientSecretFile != "" || len(s.OIDCRoles) > 0 {
			fail("oidc-issuer: it is missing, and the other settings of single sign-on need it")
		}
		return
	}
	if u, err := url.Parse(s.OIDCIssuer); err == nil && u.Scheme != "https" && u.Hostname() != "localhost" {
		if a, err := netip.ParseAddr(u.Hostname()); err != nil || !a.IsLoopback() {
			fail("oidc-issuer: anybody on the network could answer in place of %s: use https://", s.OIDCIssuer)
		}
	}
	if s.OIDCClientID == "" {
		fail("oidc-client-id: it is missing, and oidc-issuer needs it")
	}
	if len(s.OIDCRoles) == 0 {
		fail("oidc-roles: it is missing, so nobody could sign in: map groups to roles, as in platform=operator;*=viewer")
	}
}

// ReadClientSecret returns the content of oidc-client-secret-file, if that is set. No error shows it.
func (s Settings) ReadClientSecret() (string, error) {
	if s.OIDCClientSecretFile == "" {
		return "", nil
	}
	secret, err := textfile.ReadSecret(s.OIDCClientSecretFile)
	if err != nil {
		return "", fmt.Errorf("oidc-client-secret-file: %w", err)
	}
	return secret, nil
}
