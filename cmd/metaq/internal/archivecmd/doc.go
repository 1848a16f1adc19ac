// Package archivecmd has the commands of metaq archive: its status, its verification, and reading its objects without a server.
package archivecmd
