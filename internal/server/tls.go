package server

import (
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/transport/certificate"
)

// openCertificate finds the certificate for clients, if the settings give the server one.
func (n *Server) openCertificate() (err error) {
	switch s := n.opts.Settings; {
	case s.TLSMode == daemon.TLSDisabled:
	case s.TLSCertFile != "":
		n.certificate, err = certificate.FromFiles(s.TLSCertFile, s.TLSKeyFile, n.log)
	case s.SelfSigns():
		n.certificate = certificate.SelfSigned()
	}
	return err
}

func (n *Server) requiresTLS() bool { return n.opts.Settings.TLSMode == daemon.TLSEnforcing }
