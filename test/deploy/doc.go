// Package deploy tests the files of a release. The image and the Compose files run on Podman. The chart runs on Kubernetes' own control
// plane, with a stand-in for the kubelet. The tests need root and the build tag deploy; test/deploy/run starts them in namespaces of their own.
package deploy
