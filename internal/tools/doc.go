// Package tools holds the programs behind commands that run outside the server: bench, import, export, backup, restore, salvage, sizing and doctor.
// They compute, are clients of a server, read a data folder, or start servers as processes. The server imports none of them.
package tools
