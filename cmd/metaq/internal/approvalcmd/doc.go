// Package approvalcmd implements the commands that request and approve resources: `metaq environment`, `metaq apply`, `metaq approve` and
// `metaq application`.
package approvalcmd
