// Package tools groups the packages behind the commands that run outside the server: bench, import, export, backup, restore, salvage,
// sizing and doctor. These packages compute estimates, act as clients of a server, read a data folder, or start servers as processes. The
// server imports none of them.
package tools
