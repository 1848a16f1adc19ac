package archtest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	caseTest   = regexp.MustCompile(`(?m)^func (?:\(s suite\) )?(Test(?:C\d{3})+\w*)\(`) // or a scenario of conformance
	caseNamed  = regexp.MustCompile("`(Test\\w+)`")
	caseRow    = regexp.MustCompile(`(?m)^\| (C\d{3}) \|.*$`)
	caseNumber = regexp.MustCompile(`C\d{3}`)
)

// checkCases holds the list of replayed faults (testdata/cases.md) against the names of tests.
func checkCases(list string, tests []string) (problems []string) {
	rows := map[string]string{}
	for _, m := range caseRow.FindAllStringSubmatch(list, -1) {
		if rows[m[1]] != "" {
			problems = append(problems, fmt.Sprintf("testdata/cases.md has %s twice", m[1]))
		}
		rows[m[1]] = m[0]
	}
	for _, m := range caseNamed.FindAllStringSubmatch(list, -1) {
		if !slices.Contains(tests, m[1]) {
			problems = append(problems, fmt.Sprintf("testdata/cases.md names %s: there is no such test", m[1]))
		}
	}
	for _, test := range tests {
		for _, id := range caseNumber.FindAllString(test, -1) {
			if !strings.Contains(rows[id], "`"+test+"`") {
				problems = append(problems, fmt.Sprintf("%s replays %s: name it in the row %s of testdata/cases.md", test, id, id))
			}
		}
	}
	return problems
}
