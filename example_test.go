package metaq_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync"

	"github.com/metaqio/metaq"
)

func Example() {
	dir, err := os.MkdirTemp("", "queue-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	b, err := metaq.Start(context.Background(), metaq.Options{Dir: dir, Settings: map[string]string{"retention-time": "24h"}})
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	// Clients connect to b.Addr(). The same port also serves HTTP, for health checks and metrics.
	answer, err := http.Get("http://" + b.Addr() + "/readyz")
	if err != nil {
		log.Fatal(err)
	}
	defer http.DefaultClient.CloseIdleConnections()
	defer answer.Body.Close()
	fmt.Println(answer.Status)
	// Output: 200 OK
}

// A cluster of three brokers survives the loss of one. Usually each broker runs in its own process.
func ExampleStart_cluster() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	join := []string{"127.0.0.1:10911", "127.0.0.1:10912", "127.0.0.1:10913"} // clients take all three as their name servers
	var nodes sync.WaitGroup
	for i, addr := range join {
		nodes.Go(func() { // Start waits for the other two
			b, err := metaq.Start(ctx, metaq.Options{Dir: fmt.Sprint("node", i), Addr: addr, Join: join})
			if err != nil {
				log.Panic(err)
			}
			defer b.Close()
			<-b.Done()
		})
	}
	nodes.Wait()
}
