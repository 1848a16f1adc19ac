//go:build deploy

package deploy

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	domain       = ".shop.svc.cluster.local"
	syncInterval = 250 * time.Millisecond
)

// kubelet runs the pods that the scheduler has bound, for all machines. It is also the volume provisioner and the cluster's DNS.
type kubelet struct {
	*controlPlane
	network *network
	images  map[string]*image // by tag
	volumes string            // the folder of the persistent volumes
	// beforeStop is called before a server gets SIGTERM.
	beforeStop func(*pod)

	lastReady atomic.Pointer[readiness] // of a server

	mu     sync.Mutex
	pods   map[string]*pod   // by UID
	broken map[string]bool   // the names of the pods whose containers cannot start
	logs   map[string]string // the file of the last pod of each name
}

type readiness struct {
	pod string
	at  time.Time
}

func startKubelet(t *testing.T, beforeStop func(*pod), images ...*image) *kubelet {
	k := &kubelet{beforeStop: beforeStop, images: map[string]*image{}, volumes: t.TempDir(), pods: map[string]*pod{}, broken: map[string]bool{}, logs: map[string]string{}}
	k.network = newNetwork(t, "search shop.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n")
	k.controlPlane = startControlPlane(t)
	for _, i := range images {
		k.images[i.tags[0]] = i
	}
	for name, expands := range map[string]bool{"expandable": true, "fixed": false} {
		k.create("/apis/storage.k8s.io/v1/storageclasses", `{"metadata": {"name": %q}, "provisioner": "example.com/folder", "allowVolumeExpansion": %t}`, name, expands)
	}
	return k
}

// run synchronizes until ctx ends, and returns when all pods are killed.
func (k *kubelet) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	provisioned := map[string]bool{}
	for pause(ctx, syncInterval) {
		for _, claim := range list[claimObject](k.controlPlane, inShop+"persistentvolumeclaims") {
			if !provisioned[claim.Metadata.UID] {
				provisioned[claim.Metadata.UID] = true
				k.provision(claim)
			}
		}
		for _, object := range list[podObject](k.controlPlane, inShop+"pods") {
			if p, isNew := k.track(object); isNew {
				running.Go(func() { p.run(ctx) })
			} else if p != nil && object.Metadata.DeletionTimestamp != "" {
				p.terminate(time.Duration(object.Metadata.DeletionGracePeriodSeconds) * time.Second)
			}
		}
		k.publishServices()
	}
}

func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// track returns nil for a pod that is not scheduled.
func (k *kubelet) track(object podObject) (p *pod, isNew bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p = k.pods[object.Metadata.UID]; p != nil || object.Spec.NodeName == "" {
		return p, false
	}
	p = &pod{kubelet: k, podObject: object, terminated: make(chan time.Duration, 1)}
	k.pods[object.Metadata.UID] = p
	return p, true
}

func (k *kubelet) provision(claim claimObject) {
	k.create("/api/v1/persistentvolumes", `{"metadata": {"name": %q}, "spec": {"accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"},
		"storageClassName": %q, "capacity": {"storage": %q}, "claimRef": {"namespace": "shop", "name": %q, "uid": %[1]q}}}`,
		claim.Metadata.UID, claim.Spec.StorageClassName, claim.Spec.Resources.Requests.Storage, claim.Metadata.Name)
}

// publishServices follows the endpoint slices, as CoreDNS does. A service has its endpoints' addresses, because no kube-proxy runs.
func (k *kubelet) publishServices() {
	var records []record
	for _, slice := range list[endpointSlice](k.controlPlane, "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices") {
		service := slice.Metadata.Labels["kubernetes.io/service-name"]
		for _, endpoint := range slice.Endpoints {
			if !endpoint.Conditions.Ready {
				continue
			}
			address := endpoint.Addresses[0]
			records = append(records, record{name: service + domain, address: address}, record{name: service + "." + outsideDomain, address: address})
			if endpoint.Hostname == "" {
				continue
			}
			name := endpoint.Hostname + "." + service + domain
			records = append(records, record{name: name, address: address})
			for _, port := range slice.Ports {
				records = append(records, record{name: service + domain, target: name, port: port.Port})
			}
		}
	}
	k.network.dns.publish("services", records)
}

// setBroken kills the container of a pod and keeps it from starting, also in later pods of that name, or allows it again.
func (k *kubelet) setBroken(name string, broken bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.broken[name] = broken
}

func (k *kubelet) isBroken(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.broken[name]
}

// runs says whether a process runs in the pod of a node's address.
func (k *kubelet) runs(node string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.pods {
		if strings.HasPrefix(node, p.Metadata.Name+".") && p.running.Load() {
			return true
		}
	}
	return false
}

// secret waits for the secret, as a kubelet does that starts a pod while the secret is being replaced.
func (k *kubelet) secret(name string) map[string][]byte {
	var secret struct{ Data map[string][]byte }
	require.Eventually(k.t, func() bool { return k.call(http.MethodGet, inShop+"secrets/"+name, "", &secret) == nil }, patience, poll, "secret %s", name)
	return secret.Data
}

// configMap waits for the map, because the controller manager publishes the cluster's authority late.
func (k *kubelet) configMap(name string) map[string]string {
	var config struct{ Data map[string]string }
	require.Eventually(k.t, func() bool { return k.call(http.MethodGet, inShop+"configmaps/"+name, "", &config) == nil }, patience, poll)
	return config.Data
}

func (k *kubelet) accountToken(account string) string {
	var request struct{ Status struct{ Token string } }
	require.NoError(k.t, k.call(http.MethodPost, fmt.Sprint(inShop, "serviceaccounts/", account, "/token"), `{"spec": {}}`, &request))
	return request.Status.Token
}

// log returns what the pods have written whose names begin with a prefix.
func (k *kubelet) log(prefix string) (all string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, file := range k.logs {
		if text, err := os.ReadFile(file); err == nil && strings.HasPrefix(name, prefix) {
			all += string(text)
		}
	}
	return all
}

// expect fails the test without ending the goroutine, which has pods to stop.
func expect(t *testing.T, holds bool, format string, args ...any) {
	t.Helper()
	if !holds {
		t.Errorf(format, args...)
	}
}
