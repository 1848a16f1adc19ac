package archtest

import (
	"fmt"
	"slices"
	"strings"
)

// folders are the top-level folders of internal, lowest first. A folder imports only earlier ones, so no two import each other.
var folders = []string{
	"base", "filter", "transport", "storage", "cluster", "daemon", "broker", "leader", "gateway", "usecases", "protocols", "server", "tools", "testing",
}

// folderOf returns the top-level folder of a package in internal.
func folderOf(rel string) (folder string, internal bool) {
	rel, internal = strings.CutPrefix(rel, "internal/")
	folder, _, _ = strings.Cut(rel, "/")
	return folder, internal
}

// checkFolders returns one line for every import of a later folder.
func checkFolders(pkgs []pkg) (problems []string) {
	for _, p := range pkgs {
		from, internal := folderOf(p.rel)
		if !internal {
			continue
		}
		rank := slices.Index(folders, from)
		if rank < 0 {
			problems = append(problems, fmt.Sprintf("internal/%s is not in the list of folders: add it to folders_test.go and to docs/ARCHITECTURE.md", from))
			continue
		}
		for _, imp := range p.Imports {
			rel, ours := below(imp)
			if to, internal := folderOf(rel); ours && internal && slices.Index(folders, to) > rank {
				problems = append(problems, fmt.Sprintf("%s imports %s: %s must not import %s", p.rel, rel, from, to))
			}
		}
	}
	return problems
}
