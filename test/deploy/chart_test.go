//go:build deploy

package deploy

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/cluster/health"
)

var pauseValue = fmt.Sprint("restartPauseSeconds=", restartPause.Seconds())

// addMachines adds two machines in each of three zones. Those of the first zone are far larger, so the scheduler prefers them.
func (r *release) addMachines() {
	for zone, processors := range map[string]int{"a": 256, "b": 4, "c": 4} {
		r.addMachine(zone+"1", zone, processors)
		r.addMachine(zone+"2", zone, processors)
	}
}

func requireSpread(t *testing.T, r *release, status health.Status) {
	machines, zones := map[string]bool{}, map[string]bool{}
	for _, p := range r.servers() {
		machines[p.Spec.NodeName], zones[p.Spec.NodeName[:1]] = true, true
		node := slices.IndexFunc(status.Nodes, func(n health.NodeStatus) bool { return strings.HasPrefix(n.Address, p.Metadata.Name+".") })
		require.Equal(t, p.Spec.NodeName[:1], status.Nodes[node].Zone)
	}
	require.Len(t, machines, len(status.Nodes))
	require.Len(t, zones, 3)
}

// state is what a refused upgrade must not change.
func (r *release) state() string {
	return string(output(r.t, "kubectl", "get", "statefulset/"+set, "configmap/"+set, "service/"+set, "pvc/data-"+set+"-0",
		"-o", "jsonpath={range .items[*]}{.spec}{.data}{end}"))
}

func (r *release) requireRefusal(cause string, values ...string) {
	r.t.Helper()
	before := r.state()
	require.Error(r.t, r.tryUpgrade(append(values, "--set", "settings.retention-time=1h")...))
	require.Contains(r.t, r.log(set+"-prepare"), cause)
	require.Equal(r.t, before, r.state())
}

func (r *release) volumeSizes() (sizes []string) {
	for _, claim := range list[claimObject](r.controlPlane, inShop+"persistentvolumeclaims?labelSelector=app.kubernetes.io/name=metaq") {
		sizes = append(sizes, claim.Spec.Resources.Requests.Storage)
	}
	return sizes
}

func TestTheChartKeepsEveryMajority(t *testing.T) {
	r := newRelease(t)
	defer r.end()
	r.addMachines()
	r.create(inShop+"persistentvolumeclaims", `{"metadata": {"name": "backups"},
		"spec": {"storageClassName": "fixed", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}`)
	require.NoError(t, r.tryHelm("install", "orders", chart, "--set-json", smallNodes, "--set", pauseValue+",tls.mode=enforcing,storage.className=expandable",
		"--set", "external.domain="+outsideDomain+",backup.schedule=@yearly,backup.to=/backup,backup.claim=backups"))
	requireSpread(t, r, r.awaitCluster(3))
	verify := r.startLoad()

	// An upgrade while a pod is down stops no other pod.
	r.setBroken(set+"-0", true)
	r.await("a pod is down", func() bool { return !r.servers()[0].ready() })
	r.upgrade("--set", "settings.retention-time=7d")
	r.await("the controller waits", func() bool { return strings.Contains(r.log(set+"-controller"), "waits for "+set+"-0 to become ready") })
	require.Contains(t, string(output(t, "kubectl", "describe", "statefulset", set)), "whose server does not run")
	out, err := exec.Command("kubectl", "drain", r.servers()[1].Spec.NodeName, "--delete-emptydir-data", "--timeout=1s", "--pod-selector=app.kubernetes.io/name=metaq").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "disruption budget")
	output(t, "kubectl", "uncordon", r.servers()[1].Spec.NodeName)
	require.Zero(t, r.stops.Load())
	r.setBroken(set+"-0", false)
	r.awaitCluster(3)
	require.EqualValues(t, 2, r.stops.Load())

	// Two machines are drained at once.
	drained := []string{r.servers()[0].Spec.NodeName, r.servers()[1].Spec.NodeName}
	var drains []*exec.Cmd
	for _, machine := range drained {
		drains = append(drains, exec.Command("kubectl", "drain", machine, "--delete-emptydir-data", "--timeout=2m"))
		require.NoError(t, drains[len(drains)-1].Start())
	}
	for _, drain := range drains {
		require.NoError(t, drain.Wait())
	}
	requireSpread(t, r, r.awaitCluster(3))
	require.EqualValues(t, 4, r.stops.Load())
	output(t, "kubectl", "uncordon", drained[0], drained[1])

	// A pod with an empty volume is not ready, and so keeps the budget closed, until it has copied the shards.
	r.setBroken(set+"-2", true)
	r.await("a pod is down", func() bool { return !r.servers()[2].ready() })
	output(t, "kubectl", "delete", "pvc/data-"+set+"-2", "pod/"+set+"-2", "--wait=false")
	r.await("a new pod", func() bool { pods := r.servers(); return len(pods) == 3 && pods[2].Metadata.DeletionTimestamp == "" })
	r.setBroken(set+"-2", false)
	r.await("the pod is ready", func() bool { return r.servers()[2].ready() })
	output(t, "kubectl", "delete", "pod/"+set+"-0")
	r.awaitCluster(3)

	r.requireRefusal("there is no setting", "--set", "settings.retention-byte=1")
	r.requireRefusal("volumes cannot shrink", "--set", "storage.size=50Gi")
	r.requireRefusal("storage.className cannot change", "--set", "storage.className=fixed")

	r.upgrade("--set", "replicas=5,storage.size=200Gi")
	requireSpread(t, r, r.awaitCluster(5))
	r.await("larger volumes", func() bool { return slices.Equal(r.volumeSizes(), slices.Repeat([]string{"200Gi"}, 5)) })
	r.await("a shard on a new node", func() bool {
		status, _ := r.status("")
		return len(status.Shards) == 3 && strings.Contains(toJSON(status.Shards[1:]), set+"-4.")
	})
	r.upgrade("--set", "replicas=3")
	r.awaitCluster(3)
	r.await("no volume of a removed node", func() bool { return len(r.volumeSizes()) == 3 })
	require.EqualValues(t, 5, r.stops.Load(), "scaling restarts no other pod")

	// The names of the removed nodes are used again, and a rollback scales down too.
	r.upgrade("--set", "replicas=4")
	r.awaitCluster(4)
	require.NoError(t, r.tryHelm("rollback", "orders"), r.log(set+"-prepare"))
	r.awaitCluster(3)

	output(t, "kubectl", "create", "job", "backup", "--from=cronjob/"+set+"-backup")
	output(t, "kubectl", "wait", "job/backup", "--for=condition=Complete", "--timeout=1m")
	require.Contains(t, r.log("backup-"), "COPIED")
	verify()
}

// withReleasedChart runs a test on a cluster with the chart and image of a release, which the script run has named.
func withReleasedChart(t *testing.T, name, values string, test func(*testing.T, *release)) {
	folder := filepath.Join(os.Getenv("DEPLOY_RELEASES"), name)
	r := newRelease(t, loadImageFile(t, filepath.Join(folder, "image.tar")))
	defer r.end()
	r.addMachines()
	require.NoError(t, r.tryHelm("install", "orders", filepath.Join(folder, "deploy/helm/metaq"), "--set-json", smallNodes,
		"--set", "image.tag=0.0.1,storage.className=fixed,"+values))
	r.awaitCluster(3)
	test(t, r)
}

func (r *release) waitAsDocumented() {
	page, err := os.ReadFile("../../docs/reference/kubernetes.md")
	require.NoError(r.t, err)
	_, script, _ := strings.Cut(string(page), "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	output(r.t, "sh", "-ec", strings.NewReplacer("statefulset/metaq", "statefulset/"+set, "30m", "3m").Replace(script))
}

func TestAnUpgradeFromTheLastChartHasAWayBack(t *testing.T) {
	withReleasedChart(t, "last", pauseValue, func(t *testing.T, r *release) {
		verify := r.startLoad()
		require.ErrorContains(t, r.tryUpgrade("--set", "image.tag="), "set tls.allowPlainSecrets=false")
		r.upgrade("--set", "image.tag=,tls.allowPlainSecrets=false")
		r.waitAsDocumented()
		require.EqualValues(t, 3, r.stops.Load())
		requireSpread(t, r, r.awaitCluster(3))

		require.NoError(t, r.tryHelm("rollback", "orders", "1"), r.log(set+"-prepare"))
		r.awaitCluster(3)
		require.EqualValues(t, 6, r.stops.Load())
		verify()

		// The charts before 1.0.0 have not kept the key of their authority.
		output(t, "kubectl", "delete", "secret", set+"-authority")
		trusted := r.secret(set + "-tls")
		r.upgrade("--set", "service.hosts={mq.example.com},image.tag=,tls.allowPlainSecrets=false")
		require.Equal(t, trusted, r.secret(set+"-tls"))
		require.Contains(t, string(output(t, "helm", "get", "notes", "orders")), "the certificate lacks mq.example.com,")
		output(t, "kubectl", "delete", "secret", set+"-tls")
		r.upgrade()
		r.requireCertificateFor("mq.example.com", r.secret(set + "-tls")["ca.crt"])
	})
}

func TestAnUpgradeFromAChartWithoutAController(t *testing.T) {
	withReleasedChart(t, "52fa6c68", "settings.shards=1", upgradeToTheController)
}

func upgradeToTheController(t *testing.T, r *release) {
	verify := r.startLoad()
	require.ErrorContains(t, r.tryHelm("upgrade", "orders", chart, "--reuse-values", "--set", "tls.allowPlainSecrets=true"), "--reset-then-reuse-values")
	r.requireRefusal("cannot grow from 100Gi to 1Ti", "--set", "image.tag=,tls.allowPlainSecrets=true,storage.size=1Ti")

	r.upgrade("--set", "image.tag=,tls.allowPlainSecrets=true,"+pauseValue)
	for _, node := range r.awaitCluster(3).Nodes {
		require.NotEmpty(t, node.Zone)
	}
	require.EqualValues(t, 3, r.stops.Load())

	// Now the pod's own hook moves the lead away.
	status, _ := r.status("")
	leader, _, _ := strings.Cut(status.Leader, ".")
	output(t, "kubectl", "delete", "pod", leader)
	r.awaitCluster(3)
	verify()

	r.guarded.Store(false) // the old chart makes no pause
	require.NoError(t, r.tryHelm("rollback", "orders", "1"))
	require.Equal(t, "RollingUpdate", string(output(t, "kubectl", "get", "statefulset", set, "-o", "jsonpath={.spec.updateStrategy.type}")))
}

func TestATrialOnOneMachineIsOneValue(t *testing.T) {
	r := newRelease(t)
	defer r.end()
	r.addMachine("laptop", "", 8)
	require.NoError(t, r.tryHelm("install", "orders", chart, "--set-json", smallNodes, "--set", pauseValue+",storage.className=fixed"))
	r.await("two pods without a machine", func() bool {
		return strings.Count(toJSON(r.servers()), "anti-affinity rules") == 2
	})
	r.upgrade("--set", "spread.hosts=ScheduleAnyway")
	r.awaitCluster(3)
}

// requireCertificateFor checks the installed certificate as a client does that trusts an authority.
func (r *release) requireCertificateFor(host string, authority []byte) {
	r.t.Helper()
	block, _ := pem.Decode(r.secret(set + "-tls")["tls.crt"])
	certificate, err := x509.ParseCertificate(block.Bytes)
	require.NoError(r.t, err)
	roots := x509.NewCertPool()
	require.True(r.t, roots.AppendCertsFromPEM(authority))
	_, err = certificate.Verify(x509.VerifyOptions{DNSName: host, Roots: roots})
	require.NoError(r.t, err)
}

func TestNewHostsReachTheCertificate(t *testing.T) {
	r := newRelease(t)
	defer r.end()
	r.addMachines()
	require.NoError(t, r.tryHelm("install", "orders", chart, "--set-json", smallNodes, "--set", pauseValue+",storage.className=fixed,service.hosts={eu.mq.example.com}"))
	r.awaitCluster(3)
	first := r.secret(set + "-tls")
	r.upgrade()
	require.Equal(t, first, r.secret(set+"-tls"))

	r.upgrade("--set", "service.hosts={eu.mq.example.com,mq.example.com}") // a part of the first name
	r.requireCertificateFor("mq.example.com", first["ca.crt"])
	r.requireCertificateFor("eu.mq.example.com", first["ca.crt"])
	require.NotContains(t, string(output(t, "helm", "get", "notes", "orders")), "WARNING")
}

func TestTheChartsServicesAreNamedByEachExternalDNS(t *testing.T) {
	services := string(output(t, "helm", "template", "orders", chart, "--show-only", "templates/services.yaml",
		"--set", "external.domain=mq.example.com,external.annotations.own=kept"))
	for i := range 3 {
		const want = `{"external-dns.alpha.kubernetes.io/hostname":"%s-%d.mq.example.com","external-dns.kubernetes.io/hostname":"%[1]s-%[2]d.mq.example.com","own":"kept"}`
		require.Contains(t, services, fmt.Sprintf(want, set, i))
	}
}

func TestTheChartsArchiveOutlastsItsBackups(t *testing.T) {
	render := func(values string) string {
		return string(output(t, "helm", "template", "orders", chart, "--show-only", "templates/configmap.yaml", "--set-json", values))
	}
	require.NotContains(t, render("settings={}"), "archive-grace")
	const place, day = `backup.to="s3://a/b",`, 24
	for values, hours := range map[string]int{
		`backup.schedule="0 3 * * *"`:                                  (30 + 2 + 7) * day,
		`backup.schedule=""`:                                           (30 + 2 + 7) * day,
		`backup.schedule="@hourly",backup.keep="90 days"`:              (90 + 2 + 7) * day,
		`backup.schedule="@daily",backup.keep="1.5d2h90m"`:             36 + 4 + (2+7)*day,
		`backup.schedule="0 3 * * SUN",backup.keep="720h"`:             (30 + 14 + 7) * day,
		`backup.schedule="0 3 31 * ?"`:                                 (30 + 124 + 7) * day,
		`backup.schedule="0 3 1 1 *"`:                                  (30 + 732 + 7) * day,
		`backup.schedule="@daily",backup.keep=0`:                       175200,
		`backup.schedule="@daily",backup.keep="99999d"`:                175200,
		`backup.schedule="@daily",settings={"archive-grace":"10000h"}`: 10000,
	} {
		require.Contains(t, render(place+values), fmt.Sprintf(" archive-grace: %dh\n", hours), values)
	}
}

func TestChartValues(t *testing.T) {
	render := func(values ...string) string {
		return string(output(t, "helm", append([]string{"template", "orders", chart}, values...)...))
	}
	output(t, "helm", "lint", "--strict", chart)
	defaults := render()
	for _, text := range []string{"require-authentication: true", "tls-cert-file", "allow-plain-secrets: false", "kind: PodDisruptionBudget", "kind: ClusterRole", "runAsUser", "kind: Secret"} {
		require.Contains(t, defaults, text)
	}
	require.NotContains(t, defaults, "ServiceMonitor")
	require.NotContains(t, render("--set", "tls.allowPlainSecrets=true"), "allow-plain-secrets")
	for protocol, port := range map[string]string{"kafka": "9092", "amqp": "5672", "stomp": "61613"} {
		require.NotContains(t, defaults, protocol+"-port")
		on := render("--set", protocol+"=true")
		for _, text := range []string{"%s-port: %s", "{name: %s, containerPort: %s}", "{name: %s, port: %s, targetPort: %[1]s}"} {
			require.Contains(t, on, fmt.Sprintf(text, protocol, port))
		}
	}
	require.NotContains(t, render("--api-versions", "security.openshift.io/v1"), "65532")

	values := []string{"--set", "existingSecret=a,tls.existingSecret=b,tls.mode=enforcing,trustedAuthorities=c,serviceMonitor.enabled=true,storage.className=d",
		"--set", "service.type=LoadBalancer,service.hosts={mq.example.com},zoneFrom=pod,storage.size=2Ti,storage.initialSize=1Ti",
		"--set", "backup.schedule=@daily,backup.to=s3://e/f,backup.secret=g,backup.serviceAccount=h",
		"--set-json", `extraEnv=[{"name":"A","value":"1"}],nodeSelector={"e":"f"},podAnnotations={"g":"h"},serviceAccountAnnotations={"i":"j"}`}
	output(t, "helm", append([]string{"lint", "--strict", chart}, values...)...)
	own := render(values...)
	for _, text := range []string{"kind: ServiceMonitor", "type: LoadBalancer", ",mq.example.com", "METAQ_ZONE", `storage: "1Ti"`, "--to=s3://e/f", `annotations: {"i":"j"}`} {
		require.Contains(t, own, text)
	}
	require.Equal(t, own, render(values...))
	require.NotContains(t, render(append(values, "--no-hooks")...), "\nkind: Job")
	require.NotContains(t, own, "kind: Secret")
	require.NotContains(t, own, "kind: ClusterRole")

	// Helm reads the numbers of a values file as floating point.
	config := render("--show-only", "templates/configmap.yaml", "--set-json",
		`authentication=false,tls.mode="disabled",settings={"retention-time":"7d","retention-bytes":500000000000,"max-connections":2000000}`)
	_, settings, _ := strings.Cut(config, "metaq.yaml: |\n")
	c := loadImage(t).newContainer(t, newNetwork(t, ""), "doctor")
	c.mount("/metaq.yaml", settings, 0o644)
	c.mount("/etc/metaq/secret/cluster-secret", strings.Repeat("0123456789abcdef", 4), 0o440)
	require.Contains(t, c.metaq("doctor", "--config", "/metaq.yaml", "--set", "disk-stop-use=100"), "fine")
}
