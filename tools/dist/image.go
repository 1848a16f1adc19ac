package main

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the ID of the user and of the group that run the server. The Helm chart has it too.
const imageUser = 65532

const rootsNotice = rule + "/etc/ssl/certs/ca-certificates.crt\n\n" +
	"These are the root certificates of Mozilla's NSS, under the Mozilla Public License 2.0: https://mozilla.org/MPL/2.0/\n"

// writeImage writes a container image in the form that `docker load` takes.
func (t *target) writeImage(w io.Writer) error {
	tag, err := name.NewTag("metaq:" + t.number()) // a tag cannot hold a plus
	if err != nil {
		return err
	}
	layer, err := t.imageLayer()
	if err != nil {
		return err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: t.os, Architecture: t.arch, Created: v1.Time{Time: t.time}, RootFS: v1.RootFS{Type: "layers"}, Config: t.imageConfig(),
	})
	if err == nil {
		image, err = mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: t.time}, CreatedBy: "make dist"}})
	}
	if err != nil {
		return err
	}
	return tarball.Write(tag, image, w)
}

func (t *target) imageConfig() v1.Config {
	return v1.Config{
		User:         fmt.Sprintf("%d:%[1]d", imageUser),
		Entrypoint:   []string{"/usr/bin/metaq"},
		Cmd:          []string{"server"},
		Env:          []string{"PATH=/usr/bin", "HOME=/tmp", "METAQ_DATA=/data", "METAQ_BIND=0.0.0.0"},
		WorkingDir:   "/",
		Volumes:      map[string]struct{}{"/data": {}},
		ExposedPorts: map[string]struct{}{"9876/tcp": {}, "10911/tcp": {}, "8080/tcp": {}, "8081/tcp": {}},
		Healthcheck: &v1.HealthConfig{
			Test: []string{"CMD", "/usr/bin/metaq", "health"}, Interval: 5 * time.Second, Timeout: 5 * time.Second, StartPeriod: 10 * time.Minute, Retries: 3,
		},
		Labels: map[string]string{
			"org.opencontainers.image.title":    "MetaQ",
			"org.opencontainers.image.version":  t.version,
			"org.opencontainers.image.licenses": "Apache-2.0",
			"org.opencontainers.image.source":   "https://github.com/metaqio/metaq",
		},
	}
}

func (t *target) imageLayer() (v1.Layer, error) {
	program, err := os.ReadFile(t.program)
	if err != nil {
		return nil, err
	}
	licence, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	var layer bytes.Buffer
	err = writeTar(&layer, []file{
		{name: "LICENSE", mode: 0o644, content: licence},
		{name: licencesFile, mode: 0o644, content: append(t.licences(), rootsNotice...)},
		{name: "data/", mode: 0o750, owner: imageUser},
		{name: "etc/", mode: 0o755},
		{name: "etc/group", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:\nmetaq:x:%d:\n", imageUser)},
		{name: "etc/passwd", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:0::/:/sbin/nologin\nmetaq:x:%d:%[1]d::/tmp:/sbin/nologin\n", imageUser)},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: rootCertificates()},
		{name: "tmp/", mode: 0o1777},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/bin/metaq", mode: 0o755, content: program},
	}, t.time)
	if err != nil {
		return nil, err
	}
	return tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer.Bytes())), nil }, tarball.WithCompressedCaching)
}

// rootCertificates returns Mozilla's roots in PEM. It leaves out those with constraints, which PEM cannot express.
func rootCertificates() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}
