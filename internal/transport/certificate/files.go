package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/metaqio/metaq/internal/base/textfile"
)

// readPEM reads a file as editors save it, also with a byte order mark in the middle where two were joined.
func readPEM(name string) ([]byte, error) {
	content, err := textfile.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text := normalizeLines(bytes.ReplaceAll([]byte(content), []byte("\ufeff"), nil))
	if !bytes.Contains(text, []byte("-----BEGIN ")) {
		return nil, fmt.Errorf("%s is not in PEM format, which has a line -----BEGIN …: convert it with openssl", name)
	}
	return bytes.ReplaceAll(text, []byte("----------BEGIN "), []byte("-----\n-----BEGIN ")), nil // joined files of which the first has no last line break
}

// normalizeLines ends each line with LF, and removes empty lines and the indentation that text from a YAML file has.
func normalizeLines(text []byte) (normal []byte) {
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		normal = append(append(normal, bytes.TrimSpace(line)...), '\n')
	}
	return normal
}

// readPair reads a server's certificate and key. One that has expired is accepted: clients that do not verify keep working, and an alarm tells.
func readPair(certFile, keyFile string) (*tls.Certificate, error) {
	return readNamedPair("tls-cert-file", certFile, "tls-key-file", keyFile)
}

// ReadPair reads the certificate and key of a client. Both may be in one file.
func ReadPair(certFile, keyFile string) (*tls.Certificate, error) {
	return readNamedPair("certificate", certFile, "key", keyFile)
}

// readNamedPair reads a certificate and its key. Its errors call the files by the given labels.
func readNamedPair(certLabel, certFile, keyLabel, keyFile string) (*tls.Certificate, error) {
	chain, err := readPEM(certFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certLabel, err)
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyLabel, err)
	}
	if bytes.Contains(key, []byte("ENCRYPTED PRIVATE KEY-----")) || bytes.Contains(key, []byte("Proc-Type: 4,ENCRYPTED")) {
		return nil, fmt.Errorf("%s: %s has a password: remove it with `openssl pkey`, and let only its user read the file", keyLabel, keyFile)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("%s %s and %s %s are no pair, with the key's certificate first: %w", certLabel, certFile, keyLabel, keyFile, err)
	}
	return &pair, nil
}

// ReadRoots reads the certificates that a client trusts.
func ReadRoots(name string) (*x509.CertPool, error) {
	text, err := readPEM(name)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate", name)
	}
	return roots, nil
}
