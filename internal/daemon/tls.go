package daemon

import "net/netip"

// TLSMode says whether clients may, or must, use TLS.
type TLSMode string

// The modes, as RocketMQ names them.
const (
	TLSDisabled   TLSMode = "disabled"
	TLSPermissive TLSMode = "permissive"
	TLSEnforcing  TLSMode = "enforcing"
)

// TLS contains the settings of encryption.
type TLS struct {
	TLSMode                 TLSMode
	TLSCertFile, TLSKeyFile string
	TLSSelfSigned           string // auto, true or false
	TLSClientCAFile         string
	AllowPlainSecrets       bool
	ClusterTLSMode          TLSMode // between nodes
}

var tlsSettings = []Setting{
	{
		Name: "tls-mode", Group: "TLS", Default: "permissive", Unit: "`disabled`, `permissive` or `enforcing`", RocketMQ: []string{"tls.server.mode"},
		Help:    "Whether clients may use [TLS](security.md#tls) on all ports, if there is a certificate, or must.",
		binding: choice(func(s *Settings) *TLSMode { return &s.TLSMode }, TLSDisabled, TLSPermissive, TLSEnforcing),
	}, {
		Name: "allow-plain-secrets", Group: "TLS", Default: "true",
		Help:    "With `false`, passwords and tokens from beyond loopback [need TLS](security.md#clients). Signatures pass.",
		binding: toggle(func(s *Settings) *bool { return &s.AllowPlainSecrets }),
	}, {
		Name: "tls-cert-file", Group: "TLS", RocketMQ: []string{"tls.server.certPath", "tlsCertPath"},
		Help:    "PEM file with the server's certificate, followed by its chain. It may be replaced while the server runs.",
		binding: optionalText(func(s *Settings) *string { return &s.TLSCertFile }),
	}, {
		Name: "tls-key-file", Group: "TLS", RocketMQ: []string{"tls.server.keyPath", "tlsKeyPath"},
		Help:    "PEM file with the certificate's key, without a password.",
		binding: optionalText(func(s *Settings) *string { return &s.TLSKeyFile }),
	}, {
		Name: "tls-self-signed", Group: "TLS", Default: auto, Unit: "`auto`, `true` or `false`", RocketMQ: []string{"tls.test.mode.enable", "tlsTestModeEnable"},
		Help:    "Without `tls-cert-file`, make a certificate for trials at each start. `auto` does so if `bind` is loopback.",
		binding: choice(func(s *Settings) *string { return &s.TLSSelfSigned }, auto, "true", "false"),
	}, {
		Name: "tls-client-ca-file", Group: "TLS",
		Help:    "PEM file with the authorities whose [client certificates](security.md#client-certificates) name users. It may be replaced while the server runs.",
		binding: optionalText(func(s *Settings) *string { return &s.TLSClientCAFile }),
	}, {
		Name: "cluster-tls-mode", Group: "TLS", Default: "permissive", Unit: "`disabled`, `permissive` or `enforcing`",
		Help:    "[TLS between nodes](security.md#between-nodes): `permissive` uses it except on loopback and with commands that offer no TLS; `enforcing` refuses plain text.",
		binding: choice(func(s *Settings) *TLSMode { return &s.ClusterTLSMode }, TLSDisabled, TLSPermissive, TLSEnforcing),
	},
}

// SelfSigns reports whether the server makes its own certificate if it is given none.
func (s Settings) SelfSigns() bool {
	bound, err := netip.ParseAddr(s.Bind)
	return s.TLSSelfSigned == "true" || s.TLSSelfSigned == auto && err == nil && bound.IsLoopback()
}

func (s Settings) validateTLS(fail func(format string, args ...any)) {
	switch {
	case s.TLSCertFile != "" && s.TLSKeyFile == "":
		fail("tls-key-file: it is missing, and tls-cert-file needs it; both may name the same file")
	case s.TLSCertFile == "" && s.TLSKeyFile != "":
		fail("tls-cert-file: it is missing, and tls-key-file needs it; both may name the same file")
	case s.TLSMode == TLSEnforcing && s.TLSCertFile == "" && !s.SelfSigns():
		fail("tls-mode: enforcing needs a certificate, or nobody could connect: set tls-cert-file and tls-key-file or, for a trial, tls-self-signed=true")
	case s.TLSClientCAFile != "" && s.TLSMode != TLSDisabled && s.TLSCertFile == "" && !s.SelfSigns():
		fail("tls-client-ca-file: clients send certificates only over TLS, which needs one for the server: set tls-cert-file and tls-key-file")
	}
	if s.ClusterTLSMode == TLSEnforcing && len(s.Join) > 0 && s.ClusterSecret == "" && s.ClusterSecretFile == "" {
		fail("cluster-tls-mode: enforcing needs a cluster secret, also on loopback: make one with `metaq cluster secret`, and give it with --cluster-secret-file")
	}
}
