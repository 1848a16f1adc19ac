package main

import (
	"debug/buildinfo"
	"io"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// writeBill writes the program's software bill of materials in CycloneDX: the modules that the linker has recorded.
func (t *target) writeBill(w io.Writer) error {
	info, err := buildinfo.ReadFile(t.program)
	if err != nil {
		return err
	}
	program := component(cdx.ComponentTypeApplication, info.Main.Path, "v"+t.version)
	libraries := []cdx.Component{component(cdx.ComponentTypeLibrary, "stdlib", strings.TrimPrefix(info.GoVersion, "go"))}
	for _, module := range info.Deps {
		if module.Replace != nil {
			module = module.Replace
		}
		libraries = append(libraries, component(cdx.ComponentTypeLibrary, module.Path, module.Version))
	}
	bill := cdx.NewBOM()
	bill.Metadata, bill.Components = &cdx.Metadata{Timestamp: t.time.Format(time.RFC3339), Component: &program}, &libraries
	return cdx.NewBOMEncoder(w, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bill, cdx.SpecVersion1_6)
}

func component(kind cdx.ComponentType, path, version string) cdx.Component {
	url := "pkg:golang/" + path + "@" + strings.ReplaceAll(version, "+", "%2B")
	return cdx.Component{BOMRef: url, Type: kind, Name: path, Version: version, PackageURL: url}
}
