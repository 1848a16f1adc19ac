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

// Unserved reports whether an error means that the server does not support a request, or that the caller lacks permission for it.
func Unserved(err error) bool {
	return errors.Is(err, errNoUseCases) || classicCode(err) == protocol.RespRequestCodeNotSupported || Forbidden(err) || ProblemCode(err) == "unsupported"
}

// Forbidden reports whether a server has refused a request for lack of a right.
func Forbidden(err error) bool {
	p, answered := errors.AsType[*problem.Problem](err)
	e, classic := errors.AsType[*admin.Error](err)
	return classicCode(err) == protocol.RespNoPermission || answered && p.Status == http.StatusForbidden || classic && e.Code == protocol.RespNoPermission
}

// AnyBroker is [Admin.UseCases] for a command that requires the use cases. If the server has none, [Unserved] is true for the error.
func (a *Admin) AnyBroker(ctx context.Context, c *admin.Client) (*UseCases, error) {
	api, err := a.UseCases(ctx, c, "")
	if api == nil && err == nil {
		return nil, errNoUseCases
	}
	return api, err
}
