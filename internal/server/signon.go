package server

import (
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/signon"
)

// openSignOn creates the client of the OpenID provider, if the settings name one.
func (n *Server) openSignOn() error {
	s := n.opts.Settings
	if s.OIDCIssuer == "" {
		return nil
	}
	secret, err := s.ReadClientSecret()
	if err != nil {
		return err
	}
	roles := map[string]admission.Role{}
	for group, role := range s.OIDCRoles {
		roles[group] = admission.Role(role)
	}
	n.signOn = signon.New(signon.Options{
		Issuer: s.OIDCIssuer, ClientID: s.OIDCClientID, ClientSecret: secret, Scopes: s.OIDCScopes,
		NameClaim: s.OIDCNameClaim, GroupsClaim: s.OIDCGroupsClaim, Roles: roles, Log: daemon.Throttle(n.log, refusedEvery),
	})
	return nil
}
