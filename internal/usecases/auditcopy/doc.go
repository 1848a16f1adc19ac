// Package auditcopy copies the events of the audit trail to a file and to a topic, each as one JSON object. The node that records an event
// copies it. A destination that fails delays no change: its events wait in memory, and go to the server's log when there is no room.
package auditcopy
