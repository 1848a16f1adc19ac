// Package doctor diagnoses an installation without a running server.
//
// [Examine] checks the machine, the configuration and a data folder, and gives advice with each [Finding]. [Logs] lists the logs in a
// folder, and [PlanRepair] finds the damaged parts of one log.
//
// Goroutines: none. Files: only [Repair.Apply] writes; it changes the log, and saves copies of the damaged parts next to the log.
package doctor
