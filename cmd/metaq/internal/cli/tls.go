package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/transport/certificate"
	"github.com/metaqio/metaq/internal/transport/secrecy"
)

// Trust reports whether a command uses TLS, how it verifies the server, and which certificate it shows.
type Trust struct {
	TLS      bool   `json:"tls,omitempty"`
	Insecure bool   `json:"tls_insecure,omitempty"`
	CA       string `json:"tls_ca,omitempty"`        // PEM; empty: the system's authorities
	CertFile string `json:"tls_cert_file,omitempty"` // a path, because client certificates are renewed
	KeyFile  string `json:"tls_key_file,omitempty"`

	PlainSecrets bool `json:"allow_plain_secrets,omitempty"`
}

type tlsFlags struct {
	prefix                     string // of the flags' names
	on, insecure, plainSecrets bool
	caFile, certFile, keyFile  string
}

func (f *tlsFlags) add(cmd *cobra.Command) {
	f.addFor(cmd, "the server")
	PlainSecretsVar(cmd, &f.plainSecrets)
}

// PlainSecretsVar adds the flag that lets secrets travel without TLS.
func PlainSecretsVar(cmd *cobra.Command, allow *bool) {
	cmd.Flags().BoolVar(allow, "allow-plain-secrets", false, "send passwords, tokens and secrets without TLS beyond loopback, although others on the network can read them")
}

// ExplainPlainText adds the next step to the error of a secret that was not sent.
func ExplainPlainText(err error) error {
	if errors.Is(err, secrecy.ErrPlainText) {
		return fmt.Errorf("%w; use TLS, or accept that others can read it with --allow-plain-secrets", err)
	}
	return err
}

func (f *tlsFlags) addFor(cmd *cobra.Command, server string) {
	set, name := cmd.Flags(), f.prefix+"tls"
	set.BoolVar(&f.on, name, false, "use TLS, and verify "+server+" by the system's certificate authorities")
	set.StringVar(&f.caFile, name+"-ca", "", "use TLS, and verify "+server+" by the certificates in a PEM `FILE`")
	set.BoolVar(&f.insecure, name+"-insecure", false, "use TLS without verifying "+server+", for a self-signed certificate")
	set.StringVar(&f.certFile, name+"-cert", "", "use TLS, and sign in with the client certificate in a PEM `FILE`")
	set.StringVar(&f.keyFile, name+"-key", "", "PEM `FILE` with the key of --"+name+"-cert, if that file does not have it")
}

// TLSFlags adds the flags for TLS with a prefix, for a command that has several servers.
// The result reads them, and returns nil for plain text.
func TLSFlags(cmd *cobra.Command, prefix, server string) func() (*tls.Config, error) {
	f := &tlsFlags{prefix: prefix}
	f.addFor(cmd, server)
	return func() (*tls.Config, error) {
		t, err := f.apply(Trust{})
		if err != nil {
			return nil, err
		}
		return t.configFor(prefix)
	}
}

// apply overrides the TLS settings of a saved context with the flags.
func (f *tlsFlags) apply(t Trust) (_ Trust, err error) {
	t.PlainSecrets = t.PlainSecrets || f.plainSecrets
	if f.on || f.insecure || f.caFile != "" {
		t.TLS, t.Insecure, t.CA = true, f.insecure, ""
	}
	switch {
	case f.caFile != "" && f.insecure:
		return t, fmt.Errorf("--%stls-ca verifies the server, and --%[1]stls-insecure does not: give one of them", f.prefix)
	case f.keyFile != "" && f.certFile == "":
		return t, Usagef("--%stls-key goes with --%[1]stls-cert", f.prefix)
	case f.caFile != "":
		if t.CA, err = certificate.ReadCertificates(f.caFile); err != nil {
			return t, fmt.Errorf("--%stls-ca: %w", f.prefix, err)
		}
	}
	if f.certFile != "" {
		if t.CertFile, err = filepath.Abs(f.certFile); err == nil {
			t.KeyFile, err = filepath.Abs(cmp.Or(f.keyFile, f.certFile))
		}
		t.TLS = true
	}
	return t, err
}

// config is nil for plain text.
func (t Trust) config() (*tls.Config, error) { return t.configFor("") }

func (t Trust) configFor(prefix string) (*tls.Config, error) {
	if !t.TLS {
		return nil, nil
	}
	c := &tls.Config{InsecureSkipVerify: t.Insecure}
	if t.CA != "" {
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM([]byte(t.CA)) {
			return nil, errors.New("the saved login has a damaged certificate authority: run `metaq login` with --tls-ca")
		}
	}
	if t.CertFile != "" {
		pair, err := certificate.ReadPair(t.CertFile, t.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("--%stls-cert and --%[1]stls-key: %[2]w", prefix, err)
		}
		// Unlike Certificates, this sends the certificate also if the server does not know its authority, so that the server says so.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }
	}
	return c, nil
}

// explainConnection adds the next step to the error of a connection.
func (t Trust) explainConnection(err error, server string) error {
	if errors.Is(err, secrecy.ErrPlainText) {
		return ExplainPlainText(err)
	}
	hint := "is " + server + " running there? --server says where, or else $METAQ_SERVER, $NAMESRV_ADDR or the saved login"
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		hint = "use an address that a valid certificate names, and give its authority with --tls-ca; for a self-signed one, use --tls-insecure"
	} else if t.TLS {
		hint += "; for TLS the server needs a certificate (tls-cert-file)"
	}
	return fmt.Errorf("%w; %s", err, hint)
}
