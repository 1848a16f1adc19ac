// Package approvalcmd is `metaq environment`, `metaq apply`, `metaq approve` and `metaq application`.
package approvalcmd
