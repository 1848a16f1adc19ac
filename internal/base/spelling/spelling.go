package spelling

import "strings"

// Nearest returns the known name that is closest to a misspelled one, or "" if none is close. The first name wins a tie.
func Nearest(wrong string, known []string) string {
	wrong = Plain(wrong)
	best, bestDistance := "", max(1, len(wrong)/3)+1
	for _, name := range known {
		if len(wrong)-len(Plain(name)) >= bestDistance { // the distance is at least that, and would take seconds for a long text
			continue
		}
		if d := Distance(wrong, name); d < bestDistance {
			best, bestDistance = name, d
		}
	}
	return best
}

// Plain removes what people write in different ways: case, blanks, dashes, dots, bars and underscores.
func Plain(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("-_.| ", r) {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

// Distance returns the edit distance between the [Plain] forms of a and b.
func Distance(a, b string) int {
	a, b = Plain(a), Plain(b)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := diagonal
			if a[i-1] != b[j-1] {
				cost = 1 + min(diagonal, row[j], row[j-1])
			}
			diagonal, row[j] = row[j], cost
		}
	}
	return row[len(b)]
}
