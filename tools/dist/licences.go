package main

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

const (
	licencesFile = "THIRD_PARTY_LICENSES"
	rule         = "\n================================================================================\n"
)

// allowed are the licences whose terms a release meets by passing on their text and naming the source.
var allowed = []string{"0BSD", "Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "CC0-1.0", "ISC", "MIT", "MPL-2.0", "Unlicense", "Zlib"}

var noticeName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)([-_.].*)?$`)

// library is a module that is linked into the program.
type library struct {
	path, version string
	notices       []file   // its licences and notices, also those of code that it has copied
	licences      []string // their SPDX names
}

// linkedLibraries returns the standard library and the modules that the linker has recorded.
func linkedLibraries(info *buildinfo.BuildInfo) ([]library, error) {
	root, err := output("go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	standard := library{path: "stdlib", version: strings.TrimPrefix(info.GoVersion, "go")}
	if err := standard.read(strings.TrimSpace(string(root)), false); err != nil {
		return nil, err
	}
	libraries := []library{standard}
	for _, module := range info.Deps {
		if module.Replace != nil {
			module = module.Replace
		}
		answer, err := output("go", "mod", "download", "-json", module.Path+"@"+module.Version)
		if err != nil {
			return nil, err
		}
		var downloaded struct{ Dir string }
		if err := json.Unmarshal(answer, &downloaded); err != nil {
			return nil, err
		}
		l := library{path: module.Path, version: module.Version}
		if err := l.read(downloaded.Dir, true); err != nil {
			return nil, err
		}
		libraries = append(libraries, l)
	}
	return libraries, nil
}

// read collects the notices in a folder, and refuses a library without an allowed licence.
func (l *library) read(folder string, subfolders bool) error {
	sources := os.DirFS(folder)
	err := fs.WalkDir(sources, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (!subfolders || entry.Name() == "testdata"):
			return fs.SkipDir
		case entry.IsDir() || !noticeName.MatchString(entry.Name()) || path.Ext(name) == ".go":
			return nil
		}
		text, err := fs.ReadFile(sources, name)
		l.notices = append(l.notices, file{name: name, content: text})
		for _, match := range licensecheck.Scan(text).Match {
			if !strings.HasPrefix(match.ID, "GooglePatent") { // a grant beside the licence, which has no SPDX name
				l.licences = append(l.licences, match.ID)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	slices.Sort(l.licences)
	l.licences = slices.Compact(l.licences)
	if len(l.licences) == 0 {
		return fmt.Errorf("%s has no known licence", l.path)
	}
	for _, id := range l.licences {
		if !slices.Contains(allowed, id) {
			return fmt.Errorf("%s has the licence %s, which tools/dist/licences.go does not allow", l.path, id)
		}
	}
	return nil
}

// licences returns the content of licencesFile.
func (t *target) licences() []byte {
	text := []byte("The program metaq contains the following Go modules, unchanged. `go mod download MODULE@VERSION` fetches their sources.\n")
	for _, l := range t.libraries {
		for _, notice := range l.notices {
			text = fmt.Appendf(text, "%s%s@%s: %s\n\n%s\n", rule, l.path, l.version, notice.name, notice.content)
		}
	}
	return text
}
