// Package deploy tests the container image, the Compose files and the Helm chart without a container engine. Its tests need root and the build
// tag deploy; test/deploy/run starts them in namespaces of their own.
package deploy
