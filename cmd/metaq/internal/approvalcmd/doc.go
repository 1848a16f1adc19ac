// Package approvalcmd implements the commands of the approval workflow for topics and groups: `metaq environment` sets whether approval is
// required, `metaq apply` requests a topic or group, `metaq approve` decides a request, and `metaq application` manages the requests.
package approvalcmd
