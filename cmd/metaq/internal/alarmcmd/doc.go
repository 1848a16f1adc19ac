// Package alarmcmd is metaq alarm: alarms with their rules, silences and receivers, over the HTTP API.
package alarmcmd
