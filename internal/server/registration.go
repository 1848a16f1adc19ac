package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/netip"

	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/transport/certificate"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// openRegistrationTLS reads what verifies other name servers, if the settings ask for TLS with them.
func (n *Server) openRegistrationTLS() (err error) {
	s := n.opts.Settings
	if s.NameserversTLS != "true" && s.NameserversTLS != "unverified" {
		return nil
	}
	n.registrationTLS = &tls.Config{InsecureSkipVerify: s.NameserversTLS == "unverified"}
	if s.NameserversCAFile != "" {
		if n.registrationTLS.RootCAs, err = certificate.ReadRoots(s.NameserversCAFile); err != nil {
			return fmt.Errorf("nameservers-ca-file: %w", err)
		}
	}
	return nil
}

// registrarOptions returns the options with which a shard registers at other name servers. While a shard is imported, its import decides
// where it registers, unless a restore blocks that import.
func (n *Server) registrarOptions(shard nameserver.Local, addressOf func(local netip.AddrPort) string) nameserver.RegistrarOptions {
	s := n.opts.Settings
	o := nameserver.RegistrarOptions{
		Nameservers: s.Nameservers, Broker: shard, AddressOf: addressOf, Log: n.log,
		TLS: n.registrationTLS, Dial: n.opts.Dial,
		Credentials: protocol.Credentials{AccessKey: s.NameserversKey.Name, SecretKey: s.NameserversKey.Secret},
		Paused: func() bool {
			i, imported := n.importOf(shard.Name)
			return imported && (!i.Phase.Serves() || !n.blockedByRestore(&i))
		},
	}
	if n.cluster != nil {
		o.Handovers = &n.handovers
	}
	return o
}

// controlAddress returns the address that the control shard registers.
func (n *Server) controlAddress(local netip.AddrPort) string { return n.addresses.public(local.Addr()) }

func (n *Server) registerImportedControl(ctx context.Context) error {
	return n.registerImported(ctx, n.opts.Settings.Shard, n.controlAddress)
}
