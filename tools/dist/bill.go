package main

import (
	"io"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// writeBill writes the program's software bill of materials in CycloneDX: the modules that the linker has recorded.
func (t *target) writeBill(w io.Writer) error {
	program := component(cdx.ComponentTypeApplication, t.module, "v"+t.version, []string{"Apache-2.0"})
	var libraries []cdx.Component
	for _, l := range t.libraries {
		libraries = append(libraries, component(cdx.ComponentTypeLibrary, l.path, l.version, l.licences))
	}
	bill := cdx.NewBOM()
	bill.Metadata, bill.Components = &cdx.Metadata{Timestamp: t.time.Format(time.RFC3339), Component: &program}, &libraries
	return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bill, cdx.SpecVersion1_6)
}

func component(kind cdx.ComponentType, path, version string, licences []string) cdx.Component {
	var named cdx.Licenses
	for _, id := range licences {
		named = append(named, cdx.LicenseChoice{License: &cdx.License{ID: id}})
	}
	url := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
	return cdx.Component{BOMRef: url, Type: kind, Name: path, Version: version, PackageURL: url, Licenses: &named}
}
