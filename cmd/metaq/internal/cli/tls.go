package cli

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/transport/certificate"
)

// tlsFlags say whether a command uses TLS, and whom it trusts.
type tlsFlags struct {
	on, insecure bool
	caFile       string
}

func (f *tlsFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.on, "tls", false, "use TLS, and verify the server by the system's certificate authorities")
	cmd.Flags().StringVar(&f.caFile, "tls-ca", "", "use TLS, and verify the server by the certificates in a PEM `FILE`")
	cmd.Flags().BoolVar(&f.insecure, "tls-insecure", false, "use TLS without verifying the server, for a self-signed certificate")
}

// config is nil for plain text.
func (f *tlsFlags) config() (*tls.Config, error) {
	switch {
	case f.caFile != "" && f.insecure:
		return nil, errors.New("--tls-ca verifies the server, and --tls-insecure does not: give one of them")
	case f.caFile != "":
		roots, err := certificate.ReadRoots(f.caFile)
		if err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
		return &tls.Config{RootCAs: roots}, nil
	case f.on || f.insecure:
		return &tls.Config{InsecureSkipVerify: f.insecure}, nil
	}
	return nil, nil
}

// explainConnection adds the next step to the error of a connection.
func (f *tlsFlags) explainConnection(err error, server string) error {
	hint := "is " + server + " running there? --server says where, or else $METAQ_SERVER or $NAMESRV_ADDR"
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		hint = "use an address that a valid certificate names, and give its authority with --tls-ca; for a self-signed one, use --tls-insecure"
	} else if f.on || f.insecure || f.caFile != "" {
		hint += "; for TLS the server needs a certificate (tls-cert-file)"
	}
	return fmt.Errorf("%w; %s", err, hint)
}
