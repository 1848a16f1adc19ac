package main

import (
	"io"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers the format
)

// packageWriter returns the writer of a package in a format of nfpm.
func (t *target) packageWriter(format string) func(io.Writer) error {
	variables := map[string]string{"VERSION": t.version, "ARCH": t.arch, "PROGRAM": t.program, "GENERATED": t.generated}
	return func(w io.Writer) error {
		if err := os.WriteFile(filepath.Join(t.generated, licencesFile), t.licences(), 0o644); err != nil {
			return err
		}
		config, err := nfpm.ParseFileWithEnvMapping("deploy/package/nfpm.yaml", func(name string) string { return variables[name] })
		if err != nil {
			return err
		}
		config.MTime = t.time
		info, err := config.Get(format)
		if err != nil {
			return err
		}
		packager, err := nfpm.Get(format)
		if err != nil {
			return err
		}
		return packager.Package(nfpm.WithDefaults(info), w)
	}
}
