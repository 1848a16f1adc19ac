package daemon

import (
	"encoding/json"
	"errors"
	"strings"
)

const nameserversKey = "nameservers-key"

// Registration contains the settings that protect the connections to other name servers.
type Registration struct {
	NameserversTLS    string // false, true or unverified
	NameserversCAFile string
	NameserversKey    AccessKey
}

// AccessKey is a user's name and secret, as RocketMQ's innerClientAuthenticationCredentials has them.
type AccessKey struct {
	Name   string `json:"accessKey"`
	Secret string `json:"secretKey"`
}

var registrationSettings = []Setting{
	{
		Name: "nameservers-tls", Group: "TLS", Default: "false", Unit: "`false`, `true` or `unverified`",
		Help:    "Whether registrations with `nameservers` use TLS. `unverified` accepts any certificate, also a self-signed one.",
		binding: choice(func(s *Settings) *string { return &s.NameserversTLS }, "false", "true", "unverified"),
	}, {
		Name: "nameservers-ca-file", Group: "TLS",
		Help:    "PEM file with the authorities of their certificates, in place of the system's. It is read at the start.",
		binding: optionalText(func(s *Settings) *string { return &s.NameserversCAFile }),
	}, {
		Name: nameserversKey, Group: "TLS", Unit: "`{\"accessKey\":\"…\",\"secretKey\":\"…\"}`", RocketMQ: []string{"innerClientAuthenticationCredentials"},
		Help: "The key that signs registrations with `nameservers`. A MetaQ that requires authentication wants an administrator's.",
		binding: bind("text", func(s *Settings) *AccessKey { return &s.NameserversKey }, parseAccessKey, func(k AccessKey) string {
			return strings.Repeat("*", min(len(k.Secret), 3))
		}),
	},
}

func parseAccessKey(text string) (k AccessKey, err error) {
	if text != "" && (json.Unmarshal([]byte(text), &k) != nil || k.Name == "" || k.Secret == "") {
		return k, errors.New(`expected is JSON with two strings, as in {"accessKey":"admin","secretKey":"a long secret"}`)
	}
	return k, nil
}

func (s Settings) validateRegistration(fail func(format string, args ...any)) {
	if s.NameserversCAFile != "" && s.NameserversTLS != "true" {
		fail("nameservers-ca-file: nothing would be verified by it: set nameservers-tls=true")
	}
}
