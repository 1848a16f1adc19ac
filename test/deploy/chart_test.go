//go:build deploy

package deploy

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const (
	chart  = "../../deploy/helm/metaq"
	domain = ".shop.svc.cluster.local"
)

// object has the fields of Kubernetes' objects that decide how the pods run.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string]string
	Spec     struct {
		ServiceName, PodManagementPolicy string
		Replicas                         int
		PublishNotReadyAddresses         bool
		Ports                            []struct{ Port int }
		Template                         struct{ Spec podSpec }
	}
}

type podSpec struct {
	TerminationGracePeriodSeconds int
	SecurityContext               struct{ RunAsUser, FSGroup int }
	Volumes                       []struct {
		Name      string
		ConfigMap struct{ Name string }
		Secret    struct {
			SecretName  string
			DefaultMode os.FileMode
			Items       []struct{ Key, Path string }
		}
	}
	Containers []struct {
		Image string
		Args  []string
		Env   []struct {
			Name, Value string
			ValueFrom   struct {
				FieldRef     struct{ FieldPath string }
				SecretKeyRef struct{ Name, Key string }
			}
		}
		Ports []struct {
			Name          string
			ContainerPort int
		}
		VolumeMounts                                []struct{ Name, MountPath string }
		StartupProbe, LivenessProbe, ReadinessProbe probe
	}
}

type probe struct {
	HTTPGet                                         struct{ Path, Port string }
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

// release is a rendered chart, by KIND/NAME.
type release map[string]*object

func render(t *testing.T, values ...string) release {
	output(t, "helm", append([]string{"lint", "--strict", chart}, values...)...)
	r := release{}
	documents := yaml.NewDecoder(bytes.NewReader(output(t, "helm", append([]string{"template", "orders", chart, "--namespace", "shop"}, values...)...)))
	for {
		var document any
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			return r
		}
		require.NoError(t, err)
		text, err := json.Marshal(document)
		require.NoError(t, err)
		var o object
		require.NoError(t, json.Unmarshal(text, &o))
		r[o.Kind+"/"+o.Metadata.Name] = &o
	}
}

func (r release) secret(t *testing.T, name, key string) string {
	require.Contains(t, r["Secret/"+name].Data, key)
	value, err := base64.StdEncoding.DecodeString(r["Secret/"+name].Data[key])
	require.NoError(t, err)
	return string(value)
}

// kubernetes does what the kubelet and the cluster's DNS do for the release's StatefulSet.
type kubernetes struct {
	t       *testing.T
	release release
	set     *object
	spec    podSpec
	image   *image
	network *network
	pods    []*pod
}

type pod struct {
	*container
	names       []string
	stopProbing func()
}

func install(t *testing.T, values ...string) *kubernetes {
	k := &kubernetes{t: t, release: render(t, values...), image: loadImage(t)}
	k.set = k.release["StatefulSet/orders-metaq"]
	k.spec = k.set.Spec.Template.Spec
	require.Contains(t, k.image.tags, k.spec.Containers[0].Image)
	require.Equal(t, fmt.Sprint(k.spec.SecurityContext.RunAsUser, ":", k.spec.SecurityContext.FSGroup), k.image.config.User)
	require.Equal(t, "Parallel", k.set.Spec.PodManagementPolicy)
	headless := k.release["Service/"+k.set.Spec.ServiceName]
	require.True(t, headless.Spec.PublishNotReadyAddresses)
	service := headless.Metadata.Name + domain
	var records []string
	for i := range k.set.Spec.Replicas {
		for _, port := range headless.Spec.Ports {
			records = append(records, fmt.Sprintf("--srv-host=%s,%s-%d.%[1]s,%[4]d", service, k.set.Metadata.Name, i, port.Port))
		}
	}
	k.network = newNetwork(t, "search shop.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n", records...)
	for i := range k.set.Spec.Replicas {
		name := fmt.Sprint(k.set.Metadata.Name, "-", i)
		p := &pod{names: []string{name + "." + service, service, k.set.Metadata.Name + domain}}
		p.container = k.image.newContainer(t, k.network, name, p.names...)
		require.NoError(t, os.Chmod(p.root+"/tmp", 0o555)) // readOnlyRootFilesystem
		k.setEnvironment(p)
		k.mountVolumes(p)
		k.pods = append(k.pods, p)
	}
	return k
}

func (k *kubernetes) setEnvironment(p *pod) {
	var earlier []string
	for _, variable := range k.spec.Containers[0].Env {
		value := strings.NewReplacer(earlier...).Replace(variable.Value)
		if field := variable.ValueFrom.FieldRef.FieldPath; field != "" {
			require.Equal(k.t, "metadata.name", field)
			value = p.name
		} else if secret := variable.ValueFrom.SecretKeyRef; secret.Name != "" {
			value = k.release.secret(k.t, secret.Name, secret.Key)
		}
		p.env, earlier = append(p.env, variable.Name+"="+value), append(earlier, "$("+variable.Name+")", value)
	}
}

func (k *kubernetes) mountVolumes(p *pod) {
	folders := map[string]string{}
	for _, mount := range k.spec.Containers[0].VolumeMounts {
		folders[mount.Name] = mount.MountPath
	}
	require.Contains(k.t, k.image.config.Env, "METAQ_DATA="+folders["data"])
	for _, volume := range k.spec.Volumes {
		folder, secret := folders[volume.Name], volume.Secret
		switch {
		case volume.ConfigMap.Name != "":
			for name, content := range k.release["ConfigMap/"+volume.ConfigMap.Name].Data {
				p.mount(path.Join(folder, name), content, 0o644)
			}
		case secret.Items != nil:
			for _, item := range secret.Items {
				p.mount(path.Join(folder, item.Path), k.release.secret(k.t, secret.SecretName, item.Key), secret.DefaultMode)
			}
		default:
			for key := range k.release["Secret/"+secret.SecretName].Data {
				p.mount(path.Join(folder, key), k.release.secret(k.t, secret.SecretName, key), secret.DefaultMode)
			}
		}
	}
}

// ask returns the status of a probe, or 0 without an answer in time.
func (k *kubernetes) ask(address string, what probe) int {
	for _, port := range k.spec.Containers[0].Ports {
		if port.Name == what.HTTPGet.Port {
			client := http.Client{Timeout: time.Duration(what.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
			if response, err := client.Get(fmt.Sprint("http://", address, ":", port.ContainerPort, what.HTTPGet.Path)); err == nil {
				response.Body.Close()
				return response.StatusCode
			}
		}
	}
	return 0
}

func (k *kubernetes) readiness(p *pod) int {
	return k.ask(p.host.address, k.spec.Containers[0].ReadinessProbe)
}

// start waits for the start-up probe. From then on the liveness probe runs far more often than the kubelet's, and may never fail.
func (k *kubernetes) start(p *pod) {
	spec, address := k.spec.Containers[0], p.host.address
	p.start(spec.Args...)
	limit := time.Duration(spec.StartupProbe.PeriodSeconds*spec.StartupProbe.FailureThreshold) * time.Second
	require.Eventually(k.t, func() bool { return k.ask(address, spec.StartupProbe) == http.StatusOK }, limit, 5*time.Millisecond)
	stop, failed := make(chan struct{}), make(chan []int)
	go func() {
		var statuses []int
		for {
			select {
			case <-stop:
				failed <- statuses
				return
			case <-time.After(poll):
				if status := k.ask(address, spec.LivenessProbe); status != http.StatusOK {
					statuses = append(statuses, status)
				}
			}
		}
	}()
	p.stopProbing = sync.OnceFunc(func() {
		close(stop)
		require.Empty(k.t, <-failed, "answers of %s to its liveness probe", p.name)
	})
	k.t.Cleanup(p.stopProbing)
}

func (k *kubernetes) awaitReady(pods ...*pod) {
	k.t.Helper()
	for _, p := range pods {
		require.Eventually(k.t, func() bool { return k.readiness(p) == http.StatusOK }, patience, poll, p.name)
	}
}

// delete ends a pod. Its successor has the same name and volume, and another address.
func (k *kubernetes) delete(p *pod) {
	p.stopProbing()
	began := time.Now()
	require.NoError(k.t, p.signal(syscall.SIGTERM))
	require.Less(k.t, time.Since(began).Seconds(), float64(k.spec.TerminationGracePeriodSeconds))
	k.network.detach(p.host)
	p.host = k.network.attach(p.names...)
}

// client returns another pod, which has the administrator's key and verifies the servers' certificate.
func (k *kubernetes) client() func(args ...string) string {
	c := k.image.newContainer(k.t, k.network, "client")
	c.mount("/ca.crt", k.release.secret(k.t, "orders-metaq-tls", "ca.crt"), 0o644)
	c.mount("/body", strings.Repeat(rand.Text(), 1<<15), 0o644)
	c.env = []string{"METAQ_SERVER=orders-metaq:9876"}
	out, err := c.tryMetaq("topic", "create", "anonymous")
	require.Error(k.t, err, out)
	c.env = append(c.env, "METAQ_ACCESS_KEY=admin", "METAQ_SECRET_KEY="+k.release.secret(k.t, "orders-metaq", "admin-password"))
	return func(args ...string) string {
		k.t.Helper()
		return c.metaq(append(args, "--tls-ca", "/ca.crt", "--timeout", "30s")...)
	}
}

func TestChartRunsACluster(t *testing.T) {
	k := install(t, "--set", "tls.mode=enforcing")
	k.start(k.pods[0])
	require.Equal(t, http.StatusServiceUnavailable, k.readiness(k.pods[0]), "it waits for the others")
	k.start(k.pods[1])
	k.start(k.pods[2])
	k.awaitReady(k.pods...)
	secret := []string{"--cluster-secret-file", "/etc/metaq/secret/cluster-secret", "--tls-ca", "/etc/metaq/tls/ca.crt"}
	require.Eventually(t, func() bool { return survivesAFailure(k.pods[0].container, secret...) }, patience, poll)
	metaq := k.client()
	metaq("topic", "create", "orders", "--queues", "1")
	metaq("message", "send", "--topic", "orders", "--file", "/body", "--count", "60")

	for _, p := range slices.Backward(k.pods) { // a rolling restart
		k.delete(p)
		metaq("message", "send", "--topic", "orders", "--body", "while a pod is down", "--count", "3")
		k.start(p)
		k.awaitReady(p)
	}

	empty := k.pods[1]
	k.delete(empty)
	output(t, "find", empty.root+"/data", "-mindepth", "1", "-delete")
	output(t, "tc", "qdisc", "add", "dev", empty.host.namespace, "root", "tbf", "rate", "100mbit", "burst", "256k", "latency", "50ms")
	k.start(empty)
	require.Equal(t, http.StatusServiceUnavailable, k.readiness(empty), "it copies the shards")
	k.awaitReady(empty)
	k.delete(k.pods[0]) // readiness has promised that the next pod may go
	metaq("message", "send", "--topic", "orders", "--body", "with the copy's vote", "--count", "3")
	require.Equal(t, map[string]int{"broker-a": 24, "broker-b": 24, "broker-c": 24}, messagesByShard(t, metaq("topic", "stats", "orders", "--output", "json")))
}

func TestChartValues(t *testing.T) {
	settings := func(r release) string { return r["ConfigMap/orders-metaq"].Data["metaq.yaml"] }
	defaults := render(t)
	require.Contains(t, settings(defaults), "require-authentication: true")
	require.Contains(t, settings(defaults), "tls-cert-file")
	require.Contains(t, defaults, "PodDisruptionBudget/orders-metaq")
	require.NotContains(t, defaults, "ServiceMonitor/orders-metaq")

	own := render(t, "--set", "existingSecret=a,tls.existingSecret=b,tls.mode=enforcing,trustedAuthorities=c,serviceMonitor.enabled=true,storage.className=d",
		"--set-json", `extraEnv=[{"name":"A","value":"1"}],nodeSelector={"e":"f"},podAnnotations={"g":"h"}`)
	require.Contains(t, own, "ServiceMonitor/orders-metaq")
	require.NotContains(t, own, "Secret/orders-metaq")
	require.NotContains(t, own, "Secret/orders-metaq-tls")

	// Helm reads the numbers of a values file as floating point.
	k := install(t, "--set-json", `authentication=false,tls.mode="disabled",settings={"retention-time":"7d","retention-bytes":500000000000,"max-connections":2000000}`)
	require.Contains(t, k.pods[0].metaq("doctor", "--config", "/etc/metaq/settings/metaq.yaml", "--set", "disk-stop-use=100"), "fine")
}
