package main

import (
	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// permText names a permission as flags do.
func permText(perm int32) string {
	switch perm & (admin.PermRead | admin.PermWrite) {
	case admin.PermRead | admin.PermWrite:
		return "rw"
	case admin.PermRead:
		return "r"
	case admin.PermWrite:
		return "w"
	}
	return "-"
}

func parsePerm(text string) (int32, error) {
	switch text {
	case "rw", "wr", "6":
		return admin.PermRead | admin.PermWrite, nil
	case "r", "4":
		return admin.PermRead, nil
	case "w", "2":
		return admin.PermWrite, nil
	case "-", "0":
		return 0, nil
	}
	return 0, cli.Usagef("permission %q: it is rw, r, w or -", text)
}
