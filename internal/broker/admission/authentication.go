package admission

import "github.com/metaqio/metaq/internal/broker/support/config"

// checkAuthenticated is Check for a server that requires or observes authentication, for a strict identity, and for the wrong secret of a
// known user.
func (s *State) checkAuthenticated(id *Identity, action Action, on *Resource) error {
	if id.Granted && (action == Send || action == Connect) { // a transaction asks for both
		return nil
	}
	enforced := s.Authentication == config.AuthenticationRequired || id.isStrict() || id.Claimed != "" && !s.Authenticates()
	if !enforced || id.User != "" && id.Key == "" {
		if err := s.checkRoleAndAddress(id, action, on); err != nil {
			return err
		}
	}
	slot := s.slotFor(id, action, on)
	if slot.is(id, action, on) {
		return nil
	}
	o, refused := s.findObjection(id, action, on)
	if !refused {
		slot.set(id, action, on)
		return nil
	}
	s.Denials.add(id, o, enforced)
	if enforced {
		return o.refusal(id)
	}
	return nil
}

// findObjection returns what is wrong with a caller's credentials or rights.
func (s *State) findObjection(id *Identity, action Action, on *Resource) (o objection, refused bool) {
	need := &requirements[action]
	switch {
	case id.User != "":
	case id.Failure != "":
		return objection{cause: WrongCredentials}, true
	default:
		firstUser := action == ManageUsers && !s.Policy.Secured && id.Traits().RequiresRole && id.Role == Administrator
		return objection{cause: NoCredentials}, !firstUser
	}
	p := s.principal([]byte(id.User))
	switch {
	case id.Key == "": // a session or a token, whose role decides on administration
		if !need.messaging || id.Role == Administrator || id.looksAtMessages(action, on) {
			return o, false
		}
	case !p.accepts(id.Key):
		return objection{cause: WrongCredentials}, true
	case p.Role == Administrator:
		return o, false
	case need.verbs == 0 && !need.client:
		return objection{cause: NoRight}, true
	}
	if s.IgnoreRules {
		return o, false
	}
	if id.readsAsTool(action, on) && len(on.Topic) > 0 && p.custom.kinds[Group].names[toolsGroup] == nil {
		on = &Resource{Kind: Topic, Name: on.Topic} // the group needs no rule of its own
	}
	a := authorizer{s: s, p: p, user: id.User, from: id.source(), messages: need.messages}
	m := a.request(action, on)
	return objection{NoRight, m}, !m.none()
}

// Authenticated returns nil if an identity is that of a user, and otherwise the refusal of a server that requires authentication.
func Authenticated(s *State, id *Identity) error {
	if o, refused := s.findObjection(id, Connect, new(Client.Any())); refused {
		return o.refusal(id)
	}
	return nil
}
