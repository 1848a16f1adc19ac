package cli

import (
	"fmt"
	"strings"
)

// Thousands formats a number with commas as thousands separators.
func Thousands(n float64) string {
	digits := fmt.Sprintf("%.0f", n)
	sign := ""
	if strings.HasPrefix(digits, "-") {
		sign, digits = "-", digits[1:]
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return sign + digits
}

// Counted formats a number with its noun: "1 message", "1,200 messages".
func Counted[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Thousands(float64(n)) + " " + noun
}

// OrDash replaces an empty table cell with a dash.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// Size formats a byte count with a unit and one decimal.
func Size(bytes int64) string {
	n, unit := float64(bytes)/(1<<10), 0
	for ; n >= 1<<10 && unit < 4; unit++ {
		n /= 1 << 10
	}
	return fmt.Sprintf("%.1f %ciB", n, "KMGTP"[unit])
}
