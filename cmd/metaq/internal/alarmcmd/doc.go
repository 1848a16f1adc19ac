// Package alarmcmd implements `metaq alarm`, which manages alarms and their rules, silences and receivers through the HTTP API.
package alarmcmd
