package prom_test

import (
	"context"
	"fmt"
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/client/prom"
	"github.com/metaqio/metaq/metaqtest"
)

// Sends and handlers are timed, by topic and group.
func Example() {
	m := prom.New()
	registry := prometheus.NewRegistry() // or the default one: prometheus.MustRegister(m)
	registry.MustRegister(m)
	srv := metaqtest.New()
	defer srv.Close()
	c, err := client.New(srv.Addr(), client.WithObserver(m))
	check(err)
	defer c.Close()
	m.Watch(c)

	p, err := c.Producer()
	check(err)
	for range 3 {
		_, err := p.Send(context.Background(), &client.Message{Topic: "orders", Body: []byte("a book")})
		check(err)
	}
	families, err := registry.Gather()
	check(err)
	for _, f := range families {
		if f.GetName() == "metaq_client_send_seconds" {
			fmt.Println(f.GetMetric()[0].GetHistogram().GetSampleCount(), "sends")
		}
	}
	// Output: 3 sends
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
