package admin_test

import (
	"context"
	"fmt"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/metaqtest"
)

// Each setting says where its value comes from.
func ExampleClient_Settings() {
	srv := metaqtest.New(metaqtest.Setting("max-topics", "500"))
	defer srv.Close()
	server := srv.Addr()

	ctx := context.Background()
	a, err := admin.Connect(ctx, server, admin.Options{})
	check(err)
	defer a.Close()
	list, err := a.Settings(ctx, server)
	check(err)
	for _, s := range list {
		if s.Name == "max-groups" || s.Name == "max-topics" {
			fmt.Println(s.Name, s.Value, s.Source)
		}
	}
	// Output:
	// max-groups 20000 default
	// max-topics 500 options
}
