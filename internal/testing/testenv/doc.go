// Package testenv gives tests what they need from the machine: the metaq binary, certificates, and one rule for a tool or a right that is missing.
package testenv
