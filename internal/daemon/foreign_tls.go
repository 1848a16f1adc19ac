package daemon

import "slices"

const (
	becauseCertificates = "a client certificate is never required by itself: set tls-client-ca-file and require-authentication=true"
	becauseKeyPassword  = "only keys without a password are read, and the start fails with advice for others"
)

// tlsProperties lists the keys of tls.properties.
var tlsProperties = slices.Concat(
	[]foreign{
		mapsTo("tls.server.mode", "tls-mode"),
		mapsTo("tls.server.certPath", "tls-cert-file"),
		mapsTo("tls.server.keyPath", "tls-key-file"),
		toConverted("tls.test.mode.enable", "tls-self-signed", onlyTrue),
	},
	refusedUnless(isFalse, "TLS with other name servers is set by nameservers-tls, and TLS for clients by tls-mode", "tls.enable"),
	refusedUnless(oneOf("none"), becauseCertificates, "tls.server.need.client.auth"),
	refusedUnless(isFalse, becauseCertificates, "tls.server.authClient"),
	refusedUnless(oneOf("", "TLSv1.2,TLSv1.3", "TLSv1.3,TLSv1.2"), "TLS 1.2 and 1.3 are always offered", "tls.protocols"),
	refusedUnless(isEmpty, "the ciphers are Go's secure ones, and cannot be chosen", "tls.ciphers"),
	refusedUnless(isEmpty, "a file names no other file: pass that one with --config too", "tls.config.file"),
	notNeeded(becauseKeyPassword, "tls.server.keyPassword"),
	notNeeded("it serves only to require client certificates; tls-client-ca-file lets them name users", "tls.server.trustCertPath"),
	notNeeded("the settings that begin with nameservers-tls say how other name servers are reached", "tls.client.keyPath", "tls.client.keyPassword", "tls.client.certPath",
		"tls.client.authServer", "tls.client.trustCertPath"),
)
