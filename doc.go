// Package metaq embeds a MetaQ message broker in an application. The name server and the broker share one port, and the data is stored in
// one folder.
//
//	b, err := metaq.Start(ctx, metaq.Options{Dir: "/var/lib/shop/queue", Addr: "127.0.0.1:9876"})
//	if err != nil {
//		return err
//	}
//	defer b.Close()
//
// The embedded broker is the same server as the `metaq` program, and each can open the other's data folder. Any client of RocketMQ's
// classic TCP protocol, in this process or in another, can connect to [Embedded.Addr].
//
// There is no global state: one process can run any number of brokers, each with its own folder and port. The package handles no signals
// and prints nothing. For tests, use package metaqtest, which needs no folder.
package metaq
