// Package certificate gives a TLS server its certificate: from files that may be replaced while it runs, or self-signed.
package certificate
