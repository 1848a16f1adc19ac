package cluster

import (
	"net"
	"slices"

	"github.com/metaqio/metaq/internal/transport/peertls"
)

func isEncrypted(c net.Conn) bool {
	_, ok := c.(*peertls.Conn)
	return ok
}

// encryptedPeers lists the nodes whose states arrive over TLS. All streams between two processes are negotiated alike.
func (v *view) encryptedPeers() (ids []uint64) {
	for id, p := range v.peers {
		if p.encrypted {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// encryptsAll reports whether the node hears other nodes, and all of them over TLS.
func (s *state) encryptsAll() bool {
	return len(s.Encrypts) > 0 && !slices.ContainsFunc(s.Hears, func(id uint64) bool { return id != s.Self.ID && !slices.Contains(s.Encrypts, id) })
}

// Links counts the other nodes that this one hears over TLS, and in plain text.
func (n *Node) Links() (encrypted, plain int) {
	self := n.Self().ID
	for id, p := range n.view.Load().peers {
		if p.encrypted {
			encrypted++
		} else if id != self {
			plain++
		}
	}
	return encrypted, plain
}
