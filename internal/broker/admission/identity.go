package admission

import (
	"cmp"
	"net/netip"
	"strings"
)

// Identity describes the caller of a request. Nodes forward it as one value with every request.
type Identity struct {
	Protocol string         // by which the request has come; see [Traits]
	User     string         // "": anonymous
	Role     Role           // what the caller may do
	Token    string         // the ID of the API token that authenticated the caller, if any
	Addr     netip.AddrPort // the caller's; not valid for the server itself

	// Key is the ID of the key that authenticated the caller, or CertificateKey. Such a caller has no role, and rules decide.
	Key string `json:",omitempty"`
	// Failure says why the credentials of an anonymous caller do not count, if it has any. Claimed is the user whom they name, if that user exists.
	Failure string `json:",omitempty"`
	Claimed string `json:",omitempty"`
	// Strict says that the caller has asked to be judged as if authentication were required.
	Strict bool `json:",omitempty"`
	// From replaces Addr for rules with sources. A binding has the address of its creator there.
	From netip.Addr `json:",omitzero"`
	// Binding names the binding that acts with the rights of User.
	Binding string `json:",omitempty"`
	// Granted says that the right to send was checked when a binding or a dead-letter exchange was made, and is not checked again. User
	// then only counts for rate limits.
	Granted bool `json:",omitempty"`
}

// ServerIdentity is the identity with which the server acts by itself.
func ServerIdentity() Identity { return Identity{Protocol: Server} }

// ConnectionIdentity is the identity of a connection without the credentials of a request. certified is the name in the client's verified
// certificate, and problem says why a certificate does not count.
func ConnectionIdentity(protocol string, from netip.AddrPort, certified string, problem error) Identity {
	id := Identity{Protocol: protocol, Addr: from}
	const longestName, longestFailure = 65, 300 // the identity has to fit into a greeting
	if certified != "" {
		id.User, id.Key = strings.ToLower(certified[:min(len(certified), longestName)]), CertificateKey
	} else if problem != nil {
		id.Failure = strings.ToValidUTF8(problem.Error()[:min(len(problem.Error()), longestFailure)], "")
	}
	return id
}

// source is the address by which rules judge the caller.
func (id *Identity) source() netip.Addr { return cmp.Or(id.From, id.Addr.Addr()).Unmap().WithZone("") }

// hasNoLogin reports whether the identity has come by a protocol that needs no role, and has none.
func (id *Identity) hasNoLogin() bool { return id.Role == "" && id.Traits().AdministersByAddress }

// isStrict reports whether rules apply in every mode. A key on HTTP has no other rights.
func (id *Identity) isStrict() bool { return id.Strict || id.Key != "" && id.Traits().RequiresRole }

// isServer reports whether the server acts by itself.
func (id *Identity) isServer() bool { return !id.Addr.IsValid() && id.Traits().Internal }

// looksAtMessages reports whether a person pulls as the group of command-line tools, which only shows what a viewer may see.
func (id *Identity) looksAtMessages(action Action, on *Resource) bool {
	return id.Role != "" && id.readsAsTool(action, on)
}

// toolsGroup is the group with which commands, mqadmin and the Go client read messages at given offsets.
const toolsGroup = "TOOLS_CONSUMER"

func (id *Identity) readsAsTool(action Action, on *Resource) bool {
	return action == Consume && id.Traits().ServesTools && on.Kind == Group && string(on.Name) == toolsGroup
}
