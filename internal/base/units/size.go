package units

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

const kib, mib, gib, tib = 1 << 10, 1 << 20, 1 << 30, 1 << 40

// sizeUnits has the longest names first, so that "MiB" is not taken for "B".
var sizeUnits = []struct {
	name string
	size float64
}{
	{"kib", kib}, {"mib", mib}, {"gib", gib}, {"tib", tib},
	{"ki", kib}, {"mi", mib}, {"gi", gib}, {"ti", tib},
	{"kb", 1e3}, {"mb", 1e6}, {"gb", 1e9}, {"tb", 1e12},
	{"k", kib}, {"m", mib}, {"g", gib}, {"t", tib}, {"b", 1},
}

// thousandsPoint matches 4.096, which is 4096 bytes in many countries and would be read as 4.
var thousandsPoint = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)

// ParseSize reads a number of bytes with an optional unit: 4194304, 4MiB, 4Mi, 4m, 1.5 GiB, 10GB (decimal), 4_194_304.
func ParseSize(text string) (int64, error) {
	number := strings.ToLower(strings.TrimSpace(text))
	factor := 1.0
	for _, u := range sizeUnits {
		if before, ok := strings.CutSuffix(number, u.name); ok {
			number, factor = strings.TrimSpace(before), u.size
			break
		}
	}
	number = strings.ReplaceAll(number, "_", "")
	if n, err := strconv.ParseInt(number, 10, 64); err == nil && factor == 1 && n >= 0 {
		return n, nil
	}
	n, err := strconv.ParseFloat(number, 64)
	if err != nil || n < 0 || math.IsNaN(n) || n*factor >= math.MaxInt64 || factor == 1 && thousandsPoint.MatchString(number) {
		return 0, fmt.Errorf("%.60q is not a size: a number of bytes, or one with KiB, MiB, GiB or TiB", text)
	}
	return int64(n * factor), nil
}

// FormatSize writes a size with the largest unit that leaves a whole number.
func FormatSize(n int64) string {
	for _, u := range []struct {
		name string
		size int64
	}{{"TiB", tib}, {"GiB", gib}, {"MiB", mib}, {"KiB", kib}} {
		if n >= u.size && n%u.size == 0 {
			return strconv.FormatInt(n/u.size, 10) + u.name
		}
	}
	return strconv.FormatInt(n, 10)
}
