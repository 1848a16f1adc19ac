// Package definitions describes topics and groups as files and imports name them: whole, and with nothing that has its default value.
package definitions
