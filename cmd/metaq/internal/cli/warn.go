package cli

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/internal/usecases/manage"
)

// Warn prints each non-empty text as a warning on stderr, like [Done].
func Warn(cmd *cobra.Command, texts ...string) {
	for _, text := range texts {
		if text != "" {
			Done(cmd, "warning: %s", text)
		}
	}
}

// GroupOrNone reads a group in order to print warnings about it. The result is empty if u is nil, or the caller may not view the group.
func (u *UseCases) GroupOrNone(ctx context.Context, name string) (g manage.Group) {
	if u != nil {
		_ = u.Do(ctx, http.MethodGet, Path("groups", name), nil, &g) // the command's own requests report a server that fails
	}
	return g
}
