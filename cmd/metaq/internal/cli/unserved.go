package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

var errNoUseCases = errors.New("these brokers are not one MetaQ server of this release")

// Unserved reports whether an error says that the server lacks a use case, or that the caller has no right to it.
func Unserved(err error) bool {
	return errors.Is(err, errNoUseCases) || classicCode(err) == protocol.RespRequestCodeNotSupported || forbidden(err) || ProblemCode(err) == "unsupported"
}

func forbidden(err error) bool {
	p, answered := errors.AsType[*problem.Problem](err)
	return classicCode(err) == protocol.RespNoPermission || answered && p.Status == http.StatusForbidden
}

// AnyBroker is [Admin.UseCases] for use cases that need no right on the cluster; without that right, Shards is empty. If the server has no use cases,
// [Unserved] is true for the error.
func (a *Admin) AnyBroker(ctx context.Context, c *admin.Client) (*UseCases, error) {
	if api, err := a.UseCases(ctx, c, ""); api != nil || err != nil {
		return api, err
	}
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	if len(brokers) == 0 {
		return nil, errNoUseCases
	}
	u := &UseCases{Client: a.client(brokers[0].Addr, true), brokers: brokers}
	if shards, _ := c.Shards(ctx); len(shards) == len(brokers) { // without an answer, the brokers count as independent
		u.names = c
	}
	if len(brokers) > 1 && u.names == nil || !forbidden(u.Client.Do(ctx, http.MethodGet, "/shards/names", nil, nil)) {
		return nil, errNoUseCases
	}
	return u, nil
}
