package main

import (
	"strconv"
	"time"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/fallback"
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

// placeText reads a place in queues (earliest, latest, an offset, or a time), and writes it as the API takes it.
func placeText(text string, now time.Time) (string, error) {
	if n, err := strconv.ParseInt(text, 10, 64); text == "earliest" || text == "latest" || err == nil && n >= 0 && n < 1e11 {
		return text, nil
	}
	ms, err := cli.ParseMoment(text, now)
	if err != nil {
		return "", cli.Usagef("place %q: it is earliest, latest, an offset, a date like 2026-11-30T12:00, or how long ago like 90m", text)
	}
	const lastMoment = 253402300799999 // of the year 9999, where RFC 3339 ends
	return time.UnixMilli(min(max(ms, 0), lastMoment)).UTC().Format(time.RFC3339Nano), nil
}

// parsePlace is placeText for client/admin.
func parsePlace(text string, now time.Time) (admin.Place, error) {
	text, err := placeText(text, now)
	return fallback.Place(text), err
}
