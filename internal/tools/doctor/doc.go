// Package doctor looks at an installation from outside, without a server.
//
// [Examine] checks the machine, the configuration and a data folder, and says what to do about each [Finding]. [PlanRepair] finds what is damaged
// in one of the [Logs] of a folder.
//
// Goroutines: none. Files: only [Repair.Apply] writes, to the log and to copies beside it.
package doctor
