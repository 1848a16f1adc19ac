// Package admin has what administrators ask for and change: topics, groups, offsets, messages and connected clients.
package admin
