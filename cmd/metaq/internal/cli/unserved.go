package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/protocols/problem"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Unserved reports whether an error says that the server's release lacks a use case, or that the caller has no right to it.
func Unserved(err error) bool {
	p, answered := errors.AsType[*problem.Problem](err)
	return classicCode(err) == protocol.RespRequestCodeNotSupported || answered && (p.Status == http.StatusForbidden || p.Code == "unsupported")
}

// AnyBroker is [Admin.UseCases] for a use case that needs no right on the cluster. Without that right, requests go to the first broker and are not repeated.
func (a *Admin) AnyBroker(ctx context.Context, c *admin.Client) (apiclient.Doer, error) {
	if api, err := a.UseCases(ctx, c, ""); api != nil || err != nil {
		return api, err
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) != 1 {
		if shards, _ := c.Shards(ctx); len(shards) != len(brokers) || len(shards) == 0 {
			return nil, errors.New("these brokers are not the shards of one MetaQ server")
		}
	}
	return new(a.client(brokers[0].Addr, true)), nil
}
