package server

import (
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/protocols/httpapi"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/alarm"
	"github.com/metaqio/metaq/internal/usecases/approval"
)

// Parts are the private parts of a server that its tests use. Those tests are in another package, because testcluster imports this one.
type Parts struct {
	Listeners daemon.ListenerSet
	Remote    *remoting.Server
	Cluster   *cluster.Node
	Host      *shards.Host
	API       *httpapi.API
	Access    *access.Service
	Approval  *approval.Service
	Alarms    *alarm.Service
	Router    *leader.Router
}

func (n *Server) Parts() Parts {
	return Parts{
		Listeners: n.listeners, Remote: n.remote, Cluster: n.cluster, Host: n.host, API: n.api, Access: n.access, Approval: n.approval, Alarms: n.alarms, Router: n.router,
	}
}

// HasCertificate reports whether a server with these settings offers TLS.
func HasCertificate(s daemon.Settings) (bool, error) {
	n := &Server{opts: Options{Settings: s}}
	err := n.openCertificate()
	return n.certificate != nil, err
}

var (
	Audited      = audited
	LatestDenial = latestDenial
)
