// Package bodies provides external stores for the bodies of large messages: a folder shared by all clients, and S3-compatible storage.
//
//	store, err := bodies.S3("https://s3.example.com/large-bodies", accessKey, secretKey)
//	c, err := client.New("localhost:9876", client.WithBodyStore(store))
//	p, err := c.Producer(client.LargeBodies(1 << 20))
//
// Clients never delete bodies. Give the bucket a lifecycle rule that keeps objects longer than the servers' retention time and longer than
// any message delay. For a folder, call [Folder.Clean].
package bodies
