// Package checklist compares a running server or cluster with the checklist for production, and names the command for each miss.
package checklist
